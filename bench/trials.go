package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// processes holds the children of a trial in the order of their start, the hub first if there is one.
type processes struct {
	all            []*proc.Child
	caller, worker *proc.Child
}

func (c *processes) stop() {
	for _, p := range slices.Backward(c.all) {
		p.Stop()
	}
}

// usage returns the total CPU time and allocations of all processes so far.
func (c *processes) usage() (map[string]float64, error) {
	sum := map[string]float64{}
	for _, p := range c.all {
		r, err := p.Ask("usage")
		if err != nil {
			return nil, err
		}
		for name, v := range r.Values {
			sum[name] += v
		}
		if p != c.caller && p != c.worker {
			sum["hub-cpu"] = r.Values["cpu"]
		}
	}
	return sum, nil
}

// startPair starts a caller, a worker and, if needed, a hub. It returns when the caller has reached
// the worker.
func startPair(sp spec, o options) (c *processes, err error) {
	begun := new(processes) // for the cleanup: error returns set c to nil
	c = begun
	defer func() {
		if err != nil {
			begun.stop()
		}
	}()
	start := func(sp spec) (*proc.Child, error) {
		p, err := proc.StartSelf(sp)
		if err == nil {
			c.all = append(c.all, p)
		}
		return p, err
	}

	hosted := sp.Side != "grpc" && o.Hub == "caller"
	if sp.Side != "grpc" && !hosted {
		h := sp
		h.Role = "hub"
		if sp.Side == "nats" && o.Server == "hub" {
			h.Side = "distgear"
		}
		p, err := start(h)
		if err != nil {
			return nil, err
		}
		sp.URL = p.Ready.URL
	}

	sp.Role, sp.Host = "caller", hosted
	if c.caller, err = start(sp); err != nil {
		return nil, err
	}
	switch {
	case hosted:
		sp.URL = c.caller.Ready.URL
	case sp.Side == "grpc":
		sp.URL = c.caller.Ready.Addr
	}

	sp.Role, sp.Host = "worker", false
	if c.worker, err = start(sp); err != nil {
		return nil, err
	}

	_, err = c.caller.Ask("contact " + c.worker.Ready.Addr)
	return c, err
}

// pairTrial runs a caller against a worker, and checks that their counts agree.
func pairTrial(sp spec, o options) (map[string]float64, error) {
	c, err := startPair(sp, o)
	if err != nil {
		return nil, err
	}
	defer c.stop()
	return c.measure(sp)
}

// measure is pairTrial for processes that run already.
func (c *processes) measure(sp spec) (map[string]float64, error) {
	before, err := c.worker.Ask("count")
	if err != nil {
		return nil, err
	}
	used0, err := c.usage()
	if err != nil {
		return nil, err
	}

	r, err := c.caller.Ask("run")
	if err != nil {
		return nil, err
	}

	used, err := c.usage()
	if err != nil {
		return nil, err
	}
	after, err := c.worker.Ask("count")
	if err != nil {
		return nil, err
	}

	want := r.Calls
	if sp.Row == "plan" || sp.Row == "plan-latency" {
		want *= 6
	}
	if got := after.Runs - before.Runs; got != want {
		return nil, fmt.Errorf("%d commands were answered, and %d were run", want, got)
	}

	for name := range used {
		r.Values[name] = (used[name] - used0[name]) / float64(r.Calls)
	}
	return r.Values, nil
}

// soloTrial runs a row within one process.
func soloTrial(sp spec, o options) (map[string]float64, error) {
	sp.Role = "caller"
	c, err := proc.StartSelf(sp)
	if err != nil {
		return nil, err
	}
	defer c.Stop()

	r, err := c.Ask("run")
	return r.Values, err
}

// memoryTrial measures the worker's memory per event. The worker handles sp.Count events, each of
// which waits for a command that blocks at the caller.
func memoryTrial(sp spec, o options) (map[string]float64, error) {
	c, err := startPair(sp, o)
	if err != nil {
		return nil, err
	}
	defer c.stop()

	var answers [5]reply
	for i, q := range []struct {
		who      *proc.Child
		question string
	}{
		{c.worker, "count"}, // finding the worker took commands
		{c.worker, "rss"},
		{c.caller, "raise"},
		{c.worker, "rss gc"},
		{c.caller, "release"},
	} {
		if answers[i], err = q.who.Ask(q.question); err != nil {
			return nil, err
		}
	}

	last, err := c.worker.Ask("count")
	if err != nil {
		return nil, err
	}
	first, before, full, calls := answers[0], answers[1], answers[3], answers[4].Calls
	if got := last.Runs - first.Runs; got != calls {
		return nil, fmt.Errorf("%d events were answered, and %d were run", calls, got)
	}

	v := map[string]float64{}
	for name := range full.Values {
		v[name] = (full.Values[name] - before.Values[name]) / float64(sp.Count)
	}
	return v, nil
}

// idleTrial measures the resident memory of a minimal program, once it has settled.
func idleTrial(sp spec, o options) (map[string]float64, error) {
	hub := sp.Row == "idle-hub"
	mode, url := "hub", ""
	if !hub {
		mode = "worker"
		if sp.Side != "grpc" {
			h, err := o.programs.startMinimal(sp.Side, "hub", "")
			if err != nil {
				return nil, err
			}
			defer h.Stop()
			url = h.Ready.URL
		}
	}

	c, err := o.programs.startMinimal(sp.Side, mode, url)
	if err != nil {
		return nil, err
	}
	defer c.Stop()

	time.Sleep(sp.Settle)
	v, err := proc.Resident(fmt.Sprint(c.Cmd.Process.Pid))
	return map[string]float64{"rss": v}, err
}

// startupTrial measures the median time from a minimal program's start to its first answer, over
// sp.Count starts.
func startupTrial(sp spec, o options) (map[string]float64, error) {
	mode := "alone"
	if sp.Row == "start-hub" {
		mode = "hub"
	}

	var fromMain, fromExec []float64
	for range sp.Count {
		t := time.Now()
		c, err := o.programs.startMinimal(sp.Side, mode, "")
		took := time.Since(t)
		if err != nil {
			return nil, err
		}
		c.Stop()
		fromMain = append(fromMain, c.Ready.Values["main"])
		fromExec = append(fromExec, float64(took))
	}
	return map[string]float64{"main": median(fromMain), "exec": median(fromExec)}, nil
}

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// testbed is a hub or a rival's server, its client processes, and a folder for their data.
type testbed struct {
	processes
	dir     string
	hub     *proc.Child // nil with three servers
	three   *fleet      // nil with one
	callers []*proc.Child
}

func (s *testbed) stop() {
	s.processes.stop()
	if s.three != nil {
		s.three.stop()
	}
	os.RemoveAll(s.dir)
}

// startTestbed starts one server or three, and one process per role. If durable is set, the servers
// keep their data on disk.
func startTestbed(sp spec, o options, durable bool, roles ...string) (s *testbed, err error) {
	opened := new(testbed) // for the cleanup: error returns set s to nil
	s = opened
	if s.dir, err = os.MkdirTemp(o.Dir, "distgear-bench-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			opened.stop()
		}
	}()

	if durable && !o.Quick && !o.Cloud && inMemory(s.dir) {
		return nil, fmt.Errorf("%s is in memory: name a folder on a disk with -dir", o.Dir)
	}
	if sp.URL, err = s.startServers(sp, o, durable); err != nil {
		return nil, err
	}

	sp.Page = filepath.Join(s.dir, "page")
	if err := proc.NewPage(sp.Page); err != nil {
		return nil, err
	}
	for i, r := range roles {
		sp.Role, sp.Node = r, i
		p, err := o.programs.startChild(sp)
		if err != nil {
			return nil, err
		}
		s.all, s.callers = append(s.all, p), append(s.callers, p)
	}

	if sp.Side == "distgear" && sp.Profile != "" && !sp.Three {
		_, err = s.hub.Ask("run") // starts the hub's CPU profile
	}
	return s, err
}

// startServers starts the servers of a side, and returns the addresses for their clients.
func (s *testbed) startServers(sp spec, o options, durable bool) (urls string, err error) {
	// PostgreSQL and Redis have a primary, whose process starts the two replicas.
	if sp.Three && sp.Side != "dbos" && sp.Side != "redis" {
		return s.startThree(sp, o)
	}
	return s.startOne(sp, o, durable)
}

// startOne starts a single server and returns its address.
func (s *testbed) startOne(sp spec, o options, durable bool) (url string, err error) {
	sp.Role = "hub"
	if durable || sp.Side != "distgear" {
		sp.Dir = filepath.Join(s.dir, "hub")
		if err := os.Mkdir(sp.Dir, 0o700); err != nil {
			return "", err
		}
	}

	if s.hub, err = o.programs.startChild(sp); err != nil {
		return "", err
	}
	s.all = append(s.all, s.hub)
	return s.hub.Ready.URL, nil
}

// startThree starts three servers and returns the addresses for their clients. DistGear's nodes get
// that of a standby: two nodes in three would choose one, and chance would differ between trials.
func (s *testbed) startThree(sp spec, o options) (urls string, err error) {
	f, err := startFleet(sp, o)
	if err != nil {
		return "", err
	}
	s.three = f
	if sp.Side != "distgear" {
		return f.urls(), nil
	}

	w, err := f.findWriter()
	return f.hubs[(w+1)%3].Ready.URL, err
}

// askAll asks all callers concurrently.
func (s *testbed) askAll(question string) ([]reply, error) {
	answers, errs := make([]reply, len(s.callers)), make([]error, len(s.callers))
	var wg sync.WaitGroup
	for i, c := range s.callers {
		wg.Go(func() { answers[i], errs[i] = c.Ask(question) })
	}
	wg.Wait()
	return answers, errors.Join(errs...)
}

// remoteTrial runs one caller against a server in another process.
func remoteTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, sp.Side == "etcd" || sp.Row == "shared-lock-latency", "caller") // etcd is always durable
	if err != nil {
		return nil, err
	}
	defer s.stop()

	r, err := s.callers[0].Ask("run")
	return r.Values, err
}

// handoffTrial has all callers of two processes compete for one lock, and checks mutual exclusion.
func handoffTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, strings.HasSuffix(sp.Row, "-fsync"), "caller", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	answers, err := s.askAll("run")
	if err != nil {
		return nil, err
	}

	page, err := proc.OpenPage(filepath.Join(s.dir, "page"))
	if err != nil {
		return nil, err
	}
	var mine uint64
	for _, a := range answers {
		mine += a.Calls
	}
	if grants, _, violations := page.Counts(); violations > 0 || grants != mine {
		return nil, fmt.Errorf("%d locks taken, %d counted under the lock; %d times two held it or a token did not grow", mine, grants, violations)
	}

	v := answers[0].Values
	p99, err := proc.Quantile(0.99, answers...)
	if err != nil || v["grants"] == 0 {
		return nil, fmt.Errorf("nobody got the lock within %v: %w", sp.Window, err)
	}
	p50, err := proc.Quantile(0.5, answers...)
	fair := float64(len(s.callers)*sp.Callers) / v["grants"] * 1e9
	return map[string]float64{
		"grants": v["grants"], "handoffs": v["handoffs"], "p50": float64(p50) / 1e3, "p99": float64(p99) / 1e3, "unfair": float64(p99) / fair,
	}, err
}

// objectHeapTrial creates sp.Count idle locks or entries, and measures the heap growth of the hub
// and of the caller for each.
func objectHeapTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller") // durable, to keep the log out of the hub's heap
	if err != nil {
		return nil, err
	}
	defer s.stop()

	caller := s.callers[0]
	var r [5]reply
	for i, q := range []struct {
		who      *proc.Child
		question string
	}{{s.hub, "heap 0"}, {caller, "heap 0"}, {caller, "fill"}, {s.hub, "heap 1"}, {caller, "heap 1"}} {
		if r[i], err = q.who.Ask(q.question); err != nil {
			return nil, err
		}
	}

	n := float64(r[2].Calls)
	return map[string]float64{
		"hub":    (r[3].Values["heap"] - r[0].Values["heap"]) / n,
		"caller": (r[4].Values["heap"] - r[1].Values["heap"]) / n,
	}, nil
}

// mapTrial has one process store entries, and another verify them.
func mapTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	r, err := s.callers[0].Ask("run")
	if err != nil {
		return nil, err
	}

	done, err := s.callers[0].Ask("done")
	if err != nil {
		return nil, err
	}
	_, err = s.callers[1].Ask("check " + done.URL)
	return r.Values, err
}

// queueTrial has one process put items, and another take them.
func queueTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	if _, err := s.callers[1].Ask("take"); err != nil {
		return nil, err
	}
	r, err := s.callers[0].Ask("run")
	if err != nil {
		return nil, err
	}

	done, err := s.callers[0].Ask("done")
	if err != nil {
		return nil, err
	}
	_, err = s.callers[1].Ask("check " + done.URL)
	return r.Values, err
}

// largeMapTrial has one node fill a map while another measures its longest wait for the hub. It
// then restarts the hub.
func largeMapTrial(sp spec, o options) (map[string]float64, error) {
	at, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	sp.Listen = at[0]
	s, err := startTestbed(sp, o, true, "caller", "watcher")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	filler, watcher := s.callers[0], s.callers[1]
	if _, err := watcher.Ask("go"); err != nil {
		return nil, err
	}

	began := time.Now()
	if _, err := filler.Ask("fill"); err != nil {
		return nil, err
	}
	rate := float64(sp.Count) / time.Since(began).Seconds()

	time.Sleep(sp.Settle) // the last snapshot is written, and the log before it removed
	waits, err := watcher.Ask("halt")
	if err != nil {
		return nil, err
	}

	before, err := proc.Resident(strconv.Itoa(s.hub.Cmd.Process.Pid))
	if err != nil {
		return nil, err
	}
	ready, err := s.restartHub(sp, o)
	if err != nil {
		return nil, err
	}
	after, err := proc.Resident(strconv.Itoa(s.hub.Cmd.Process.Pid))
	return map[string]float64{"wait": waits.Values["wait"], "rate": rate, "ready": float64(ready), "before": before, "after": after}, err
}

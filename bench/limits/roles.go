package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

// The setups. In each, a run of the event "order" has one step.
const (
	actionRate = "the action has a Rate of 100"
	eventRate  = "the event has a Rate of 100"
	quickSteps = "no limits"
	slowSteps  = "no limits, steps of 20 s"

	perSecond = 100
)

// order is the event as its raisers know it. The input is a number, which is negative for the small tenant. The
// result is when its step has started, in ns since 1970.
var order = &distgear.Event[int64, int64]{Name: "order", Durable: true}

type answers = map[string]func(string) (proc.Reply, error)

func newRole(sp proc.Spec) (*proc.Role, error) {
	switch sp.Role {
	case "hub":
		h, err := hub.Start(context.Background(), hub.Config{Listen: "127.0.0.1:0", Dir: filepath.Join(sp.Dir, "hub")})
		if err != nil {
			return nil, err
		}
		return &proc.Role{Ready: proc.Reply{URL: h.URL()}, Answers: answers{}}, nil
	case "worker":
		return &proc.Role{Answers: answers{}}, startWorker(sp)
	case "raiser":
		raise := func(string) (proc.Reply, error) { return proc.Reply{}, raiseBacklog(sp) }
		return &proc.Role{Answers: answers{"run": raise}}, nil
	}
	return nil, fmt.Errorf("no role %q", sp.Role)
}

// startsFile has 16 bytes for each start of the limited event or action: the number of the run, and the time. The kernel
// keeps what a killed process has written.
func startsFile(dir string) string { return filepath.Join(dir, "starts") }

func startWorker(sp proc.Spec) error {
	starts, err := os.OpenFile(startsFile(sp.Dir), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	noteStart := func(number int64, at time.Time) error {
		_, err := starts.Write(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(number)), uint64(at.UnixNano())))
		return err
	}

	charge := &distgear.Action[int64, int64]{Name: "charge", Idempotent: true, Do: func(_ context.Context, number int64) (_ int64, err error) {
		now := time.Now()
		switch {
		case sp.Row == actionRate:
			err = noteStart(number, now)
			time.Sleep(50 * time.Millisecond) // so that kills hit attempts
		case sp.Row == slowSteps && number >= 0:
			time.Sleep(20 * time.Second)
		}
		return now.UnixNano(), err
	}}

	handler := &distgear.Event[int64, int64]{Name: order.Name, Durable: true, On: func(ctx context.Context, r *distgear.Run, number int64) (int64, error) {
		if sp.Row == eventRate {
			if err := noteStart(number, time.Now()); err != nil {
				return 0, err
			}
		}

		var p distgear.Plan
		s := charge.Step(&p, distgear.Any(), number)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return s.Result()
	}}

	switch sp.Row {
	case actionRate:
		charge.Limits.Rate = perSecond
	case eventRate:
		handler.Limits.Rate = perSecond
	}
	_, err = distgear.Join(context.Background(), distgear.Config{Hub: sp.URL, Handlers: []distgear.Handler{charge, handler}})
	return err
}

// raiseBacklog raises the runs of the large tenant.
func raiseBacklog(sp proc.Spec) error {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{Hub: sp.URL})
	if err != nil {
		return err
	}

	const callers = 512
	errs := make([]error, callers)
	var raising sync.WaitGroup
	for caller := range callers {
		raising.Go(func() {
			for number := caller; number < sp.Count && errs[caller] == nil; number += callers {
				_, errs[caller] = order.Raise(ctx, n, int64(number), distgear.Key("large"))
			}
		})
	}
	raising.Wait()
	return errors.Join(errors.Join(errs...), n.Leave(ctx))
}

// cluster is the processes of one row.
type cluster struct {
	spec    proc.Spec
	hub     *proc.Child
	workers []*proc.Child
}

func startCluster(folder, setup string) (*cluster, error) {
	dir, err := os.MkdirTemp(folder, "limits-")
	if err != nil {
		return nil, err
	}

	c := &cluster{spec: proc.Spec{Side: "distgear", Row: setup, Dir: dir}}
	if c.hub, err = c.start("hub"); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	c.spec.URL = c.hub.Ready.URL
	return c, nil
}

func (c *cluster) start(role string) (*proc.Child, error) {
	sp := c.spec
	sp.Role = role
	return proc.StartSelf(sp)
}

func (c *cluster) addWorkers(n int) error {
	for range n {
		w, err := c.start("worker")
		if err != nil {
			return err
		}
		c.workers = append(c.workers, w)
	}
	return nil
}

// raise raises a backlog by a node that then leaves.
func (c *cluster) raise(runs int) error {
	c.spec.Count = runs
	raiser, err := c.start("raiser")
	if err != nil {
		return err
	}
	defer kill(raiser)

	_, err = raiser.AskWithin("run", time.Hour)
	return err
}

func (c *cluster) stop() {
	for _, child := range append(c.workers, c.hub) {
		kill(child)
	}
	os.RemoveAll(c.spec.Dir)
}

// kill ends a process with SIGKILL, and waits for it.
func kill(c *proc.Child) {
	c.Cmd.Process.Kill() // it fails only if the process has ended
	c.Stop()
}

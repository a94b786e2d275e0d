package sides

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/cluster"
)

// chain is the input of an event: the number of its first step, and how many steps it has.
type chain struct{ First, Steps int }

// durableSide is the state of a DistGear process in a row about durable events.
type durableSide struct {
	sp      spec
	node    *distgear.Node
	tally   proc.Tally
	step    *distgear.Action[int, int]
	hold    *distgear.Action[int, int] // blocks until open is closed
	durable *distgear.Event[chain, int]
	plain   *distgear.Event[chain, int]
	holding atomic.Int64
	open    chan struct{}
	held    []*distgear.Future[int]
}

// recoveryRuns is how many runs are in progress when one of their two owners is killed.
const recoveryRuns = 64

// durableRole returns a DistGear process for a row about durable events. As with the rivals, one
// process raises the events, owns the runs and executes the steps; the ledger is in another. In
// durable-recovery, two workers own the runs and the caller executes the steps.
func durableRole(sp spec) (*role, error) {
	if sp.Role == "hub" {
		return sharedHub(sp)
	}

	cfg := gearConfig(cluster.NodeName(fmt.Sprint(sp.Role, sp.Node)))
	cfg.Hub = sp.URL

	x := &durableSide{sp: sp, open: make(chan struct{})}
	x.step = &distgear.Action[int, int]{Name: "step", Do: func(_ context.Context, i int) (int, error) {
		if x.tally != nil {
			x.tally.Ran(i)
		}
		return i + 1, nil
	}}
	x.hold = &distgear.Action[int, int]{Name: "hold", Timeout: time.Minute, Do: func(ctx context.Context, i int) (int, error) {
		x.holding.Add(1)
		select {
		case <-x.open:
		case <-ctx.Done():
		}
		return i + 1, nil
	}}
	x.durable = &distgear.Event[chain, int]{Name: "durable", Durable: true, On: x.runChain}
	x.plain = &distgear.Event[chain, int]{Name: "plain", On: x.runChain}

	n, err := distgear.Join(context.Background(), cfg)
	if err != nil {
		return nil, err
	}
	x.node = n

	answers := map[string]func(string) (reply, error){}
	rl := &role{Answers: answers, Stop: func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		n.Leave(ctx) // best effort: the parent already has its figures
	}}

	if sp.Row == "durable-waiting" {
		return rl, waitingRole(sp, n, rl)
	}
	if sp.Row == "durable-recovery" {
		if sp.Role == "worker" {
			return rl, n.Handle(x.durable)
		}
		answers["stick"] = func(string) (reply, error) { return reply{}, x.raiseHeld() }
		answers["ended"] = func(string) (reply, error) { return reply{}, x.releaseHeld() }
		return rl, n.Handle(x.step, x.hold)
	}

	keep := func(t proc.Tally) { x.tally = t }
	one := func(e *distgear.Event[chain, int], first, steps int) error {
		f, err := e.Raise(context.Background(), n, chain{first, steps})
		if err != nil {
			return err
		}
		return awaitRun(f, first+steps)
	}

	answers["run"] = func(string) (reply, error) {
		switch sp.Row {
		case "durable-steps":
			return proc.Sequence(sp, 10, keep, func(task int) error { return one(x.durable, task*10, 10) })
		case "durable-cost":
			return x.measureCost(keep, one)
		}
		return proc.InFlight(sp, keep, func(task int) error { return one(x.durable, task, 1) })
	}
	return rl, n.Handle(x.step, x.hold, x.durable, x.plain)
}

// awaitRun waits for a run and checks its result.
func awaitRun(f *distgear.Future[int], want int) error {
	last, err := f.Wait(context.Background())
	if err == nil && last != want {
		err = fmt.Errorf("the event ended with %d, not %d", last, want)
	}
	return err
}

// runChain handles both events: it runs steps in a plain loop, as the rivals do. In durable-recovery, the
// second of the three steps blocks.
func (x *durableSide) runChain(ctx context.Context, r *distgear.Run, in chain) (int, error) {
	n := in.First
	for i := range in.Steps {
		a := x.step
		if x.sp.Row == "durable-recovery" && i == 1 {
			a = x.hold
		}

		var err error
		if n, err = a.Run(ctx, r, distgear.Any(), n); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// measureCost compares the rates of durable and plain events of one step.
func (x *durableSide) measureCost(keep func(proc.Tally), one func(e *distgear.Event[chain, int], first, steps int) error) (reply, error) {
	plain, err := proc.InFlight(x.sp, keep, func(task int) error { return one(x.plain, task, 1) })
	if err != nil {
		return reply{}, err
	}

	r, err := proc.InFlight(x.sp, keep, func(task int) error { return one(x.durable, task, 1) })
	if err == nil {
		r.Values["cost"] = plain.Values["rate"] / r.Values["rate"]
	}
	return r, err
}

// raiseHeld raises runs and waits until all are blocked in their second step.
func (x *durableSide) raiseHeld() error {
	for i := range recoveryRuns {
		f, err := x.durable.Raise(context.Background(), x.node, chain{i, 3})
		if err != nil {
			return err
		}
		x.held = append(x.held, f)
	}

	for end := time.Now().Add(20 * time.Second); x.holding.Load() < recoveryRuns; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("%d of %d runs are under way", x.holding.Load(), recoveryRuns)
		}
	}
	return nil
}

// releaseHeld unblocks the held runs, waits for them, and checks that no held step ran twice.
func (x *durableSide) releaseHeld() error {
	close(x.open)
	for i, f := range x.held {
		if err := awaitRun(f, i+3); err != nil {
			return err
		}
	}

	if n := x.holding.Load(); n != recoveryRuns {
		return fmt.Errorf("%d steps ran for %d runs", n, recoveryRuns)
	}
	return nil
}

package core_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// followUps has the handlers that running work uses while its node leaves. Each takes a while, and returns the name
// of its node.
type followUps struct {
	ended          atomic.Int64
	plain, durable *event
	action         *action
}

func newFollowUps() *followUps {
	return &followUps{plain: &event{Name: "plain"}, durable: &event{Name: "lasting"}, action: &action{Name: "follow"}}
}

func (f *followUps) handlers(n *distgear.Node) []distgear.Handler {
	do := func(context.Context, string) (string, error) {
		testkit.Elapse(10 * time.Millisecond)
		f.ended.Add(1)
		return string(n.Name()), nil
	}
	on := func(ctx context.Context, _ *distgear.Run, in string) (string, error) { return do(ctx, in) }
	return []distgear.Handler{&event{Name: "plain", On: on}, &event{Name: "lasting", Durable: true, On: on}, &action{Name: "follow", Do: do}}
}

// useAll raises and calls in every way, and checks that each command has run on the wanted node.
func (f *followUps) useAll(ctx context.Context, n *distgear.Node, want distgear.NodeName) error {
	var faults []error
	check := func(what, ranOn string, err error) {
		if err != nil || ranOn != string(want) {
			faults = append(faults, fmt.Errorf("%s ran on %q: %w", what, ranOn, err))
		}
	}

	for _, e := range []*event{f.plain, f.durable} {
		for i, opts := range [][]distgear.RaiseOption{nil, {distgear.ID(e.Name + string(n.Name()))}, {distgear.Delay(time.Second)}} {
			future, err := e.Raise(ctx, n, "", opts...)
			ranOn := ""
			if err == nil {
				ranOn, err = future.Wait(ctx)
			}
			check(fmt.Sprint(e.Name, " ", i), ranOn, err)
		}
	}
	ranOn, err := f.action.Call(ctx, n, distgear.Any(), "")
	check("the call", ranOn, err)
	return errors.Join(faults...)
}

// A workStarter runs do on n as one kind of running work.
type workStarter func(t *testing.T, n *distgear.Node, do doInWork) error

type doInWork = func(context.Context, string) (string, error)

var workStarters = map[string]workStarter{
	"handler": func(t *testing.T, n *distgear.Node, do doInWork) error {
		e := &event{Name: "work", On: func(ctx context.Context, _ *distgear.Run, in string) (string, error) { return do(ctx, in) }}
		err := n.Handle(e)
		_, raiseErr := e.Raise(t.Context(), n, "")
		return errors.Join(err, raiseErr)
	},
	"action": func(t *testing.T, n *distgear.Node, do doInWork) error {
		a := &action{Name: "work", Do: do}
		return errors.Join(n.Handle(a), a.Send(t.Context(), n, distgear.On(n.Name()), ""))
	},
	"task":         taskStarter(false),
	"durable task": taskStarter(true),
}

func taskStarter(durable bool) workStarter {
	return func(t *testing.T, n *distgear.Node, do doInWork) error {
		a, x := &action{Name: "work", Do: do}, executor.Config{Durable: durable}.New(n, "work")
		go func() { _ = x.Work(t.Context(), 1, a) }() // ends with the node
		_, err := executor.Submit(t.Context(), x, a, "")
		return err
	}
}

// leaveDuring has n leave while it runs work, which begins when Leave has. The result waits for Leave.
func leaveDuring(t *testing.T, n *distgear.Node, start workStarter, work func(context.Context) error) (awaitLeave func()) {
	t.Helper()
	return leaveDuringWith(t, n, nil, start, work)
}

// leaveDuringWith is leaveDuring for a Leave that must return want.
func leaveDuringWith(t *testing.T, n *distgear.Node, want error, start workStarter, work func(context.Context) error) (awaitLeave func()) {
	t.Helper()
	running, leaving := make(chan struct{}), make(chan struct{})
	err := start(t, n, func(ctx context.Context, _ string) (string, error) {
		close(running)
		<-leaving
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if err := work(ctx); err != nil {
			t.Error(err)
		}
		return "", nil
	})
	if err != nil {
		t.Fatal(err)
	}
	<-running

	left := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		left <- n.Leave(ctx)
	}()
	synctest.Wait()
	close(leaving)

	return func() {
		t.Helper()
		if err := <-left; !errors.Is(err, want) || nodeapi.IgnoreDropped(err) != nil {
			t.Error(err)
		}
	}
}

// withOnlyHandler runs a body in a bubble: on a node that is alone, and on the only node of a cluster with handlers.
func withOnlyHandler(t *testing.T, body func(t *testing.T, f *followUps, n *distgear.Node)) {
	t.Helper()
	t.Run("alone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFollowUps()
			body(t, f, geartest.Alone(t, geartest.Nodes{Handlers: f.handlers}).Here())
		})
	})
	t.Run("cluster", func(t *testing.T) {
		withFollowUps(t, 1, func(t *testing.T, f *followUps, c *geartest.Cluster, _ *testcluster.Network) {
			body(t, f, c.Node(c.Name(0)))
		})
	})
}

func withFollowUps(t *testing.T, count int, body func(*testing.T, *followUps, *geartest.Cluster, *testcluster.Network)) {
	t.Helper()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		f := newFollowUps()
		body(t, f, network.NewWithTTL(3*time.Second, geartest.Nodes{Count: count, Handlers: f.handlers}), network)
	})
}

func TestRunningWork_GoesOnWhereOnlyItsNodeHandles(t *testing.T) {
	for name, start := range workStarters {
		t.Run(name, func(t *testing.T) {
			withOnlyHandler(t, func(t *testing.T, f *followUps, n *distgear.Node) {
				leaveDuring(t, n, start, func(ctx context.Context) error { return f.useAll(ctx, n, n.Name()) })()
			})
		})
	}
}

func TestRunningWork_IsAwaitedWithWhatItStarts(t *testing.T) {
	withOnlyHandler(t, func(t *testing.T, f *followUps, n *distgear.Node) {
		leaveDuring(t, n, workStarters["handler"], func(ctx context.Context) error {
			_, err := f.plain.Raise(ctx, n, "")
			_, namedErr := f.plain.Raise(ctx, n, "", distgear.ID("x"))
			return errors.Join(err, namedErr, f.action.Send(ctx, n, distgear.Any(), ""), f.action.Send(ctx, n, distgear.On(n.Name()), ""))
		})()
		if got := f.ended.Load(); got != 4 {
			t.Errorf("%d of 4 commands had ended when the node had left", got)
		}
	})
}

func TestRunningWork_RaisesOnAnotherNode(t *testing.T) {
	withFollowUps(t, 2, func(t *testing.T, f *followUps, c *geartest.Cluster, _ *testcluster.Network) {
		n := c.Node(c.Name(0))
		leaveDuring(t, n, workStarters["handler"], func(ctx context.Context) error {
			outside, err := f.plain.Raise(t.Context(), n, "")
			if err == nil {
				_, err = outside.Wait(ctx)
			}
			return errors.Join(err, f.useAll(ctx, n, c.Name(1)))
		})()
	})
}

// The node raises on another one that, as it has not heard yet, is leaving too.
func TestRunningWork_WhenAllNodesLeave(t *testing.T) {
	withFollowUps(t, 2, func(t *testing.T, f *followUps, c *geartest.Cluster, network *testcluster.Network) {
		n, other := c.Node(c.Name(0)), c.Node(c.Name(1))
		leaveDuring(t, n, workStarters["handler"], func(ctx context.Context) error {
			network.Delay(n.Name(), 50*time.Millisecond)
			go func() { _ = other.Leave(t.Context()) }() // the end of the test waits for the node
			testkit.Elapse(time.Millisecond)
			_, err := f.plain.Raise(ctx, n, "")
			return err
		})()
		if got := f.ended.Load(); got != 1 {
			t.Errorf("the event ran %d times", got)
		}
	})
}

func TestRunningWork_OthersDoNotHoldLeave(t *testing.T) {
	withOnlyHandler(t, func(t *testing.T, f *followUps, n *distgear.Node) {
		// Some run of this event is always in progress.
		tick := &event{Name: "tick"}
		tick.On = func(ctx context.Context, _ *distgear.Run, _ string) (string, error) {
			_, err := tick.Raise(ctx, n, "", distgear.Delay(time.Second))
			testkit.Elapse(2 * time.Second)
			return "", err
		}
		err := n.Handle(tick)
		if _, raiseErr := tick.Raise(t.Context(), n, ""); err != nil || raiseErr != nil {
			t.Fatal(err, raiseErr)
		}

		refused := []*event{f.plain}
		if n.HubURL() == "" {
			refused = append(refused, f.durable)
		}
		raiseAll := func(ctx context.Context, _ string) (string, error) {
			for _, e := range refused {
				for _, opts := range [][]distgear.RaiseOption{nil, {distgear.ID("x")}, {distgear.Delay(time.Second)}} {
					if _, err := e.Raise(ctx, n, "", opts...); !errors.Is(err, distgear.ErrLeft) {
						t.Errorf("%s with %v: %v", e.Name, opts, err)
					}
				}
			}
			return "", nil
		}

		// The work of another node in the process is no running work of this one.
		foreign := &action{Name: "foreign", Do: raiseAll}
		neighbour := bubbled(t, foreign)
		leaveDuringWith(t, n, distgear.ErrDropped, workStarters["action"], func(context.Context) error { // the next tick is dropped
			_, _ = raiseAll(t.Context(), "")
			_, err := foreign.Call(t.Context(), neighbour, distgear.Any(), "")
			return err
		})()
	})
}

// The refusal comes just before the node stops waiting for one, and the raise is sent again just after that.
func TestRunningWork_ARefusedRaiseIsSentAgain(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		f := newFollowUps()
		onlyPlain := func(n *distgear.Node) []distgear.Handler { return f.handlers(n)[:1] } // a deposit would delay Leave
		c := network.New(geartest.Nodes{Count: 2, Handlers: onlyPlain})
		n, other := c.Node(c.Name(0)), c.Node(c.Name(1))
		leaveDuring(t, n, workStarters["handler"], func(ctx context.Context) error {
			network.Delay(n.Name(), 475*time.Millisecond)
			go func() { _ = other.Leave(t.Context()) }() // the end of the test waits for the node
			testkit.Elapse(time.Millisecond)
			_, err := f.plain.Raise(ctx, n, "")
			return err
		})()
		if got := f.ended.Load(); got != 1 {
			t.Errorf("the event ran %d times", got)
		}
	})
}

// Work that has taken the channel of a durable run's future counts as waiting only until it returns.
func TestRunningWork_WaitsThroughDone(t *testing.T) {
	for name, start := range workStarters {
		t.Run(name, func(t *testing.T) {
			withFollowUps(t, 1, func(t *testing.T, f *followUps, c *geartest.Cluster, _ *testcluster.Network) {
				n := c.Node(c.Name(0))
				long := &event{Name: "long", Durable: true, On: func(ctx context.Context, _ *distgear.Run, _ string) (string, error) {
					<-ctx.Done()
					return "", ctx.Err()
				}}
				if err := n.Handle(long); err != nil {
					t.Fatal(err)
				}

				leaveDuring(t, n, start, func(ctx context.Context) error {
					short, err := f.durable.Raise(ctx, n, "", distgear.Delay(3*time.Second))
					endless, longErr := long.Raise(ctx, n, "")
					if err := errors.Join(err, longErr); err != nil {
						return err
					}
					select {
					case <-short.Done():
					case <-endless.Done():
					}
					_, err = short.Wait(ctx)
					return err
				})()
			})
		})
	}
}

func TestRunningWork_ChainsEnd(t *testing.T) {
	for _, name := range []string{"raise", "durable raise", "send", "goroutine"} {
		t.Run(name, func(t *testing.T) {
			withOnlyHandler(t, func(t *testing.T, _ *followUps, n *distgear.Node) {
				e, a := &event{Name: "again", Durable: name == "durable raise"}, &action{Name: "anew"}
				next := func(ctx context.Context) error {
					if name == "send" || name == "goroutine" {
						return a.Send(ctx, n, distgear.Any(), "")
					}
					_, err := e.Raise(distgear.Repeatable(ctx), n, "")
					return err
				}
				a.Do = func(ctx context.Context, _ string) (string, error) {
					if testkit.Elapse(time.Second); name == "goroutine" {
						return "", nil
					}
					return "", next(ctx)
				}
				e.On = func(ctx context.Context, _ *distgear.Run, in string) (string, error) { return a.Do(ctx, in) }

				first := &action{Name: "first", Do: func(ctx context.Context, _ string) (string, error) {
					if name == "goroutine" {
						go func() {
							for next(context.WithoutCancel(ctx)) == nil {
								testkit.Elapse(time.Second / 2)
							}
						}()
					}
					return "", next(ctx)
				}}
				err := n.Handle(e, a, first)
				if _, callErr := first.Call(t.Context(), n, distgear.Any(), ""); err != nil || callErr != nil {
					t.Fatal(err, callErr)
				}
				testkit.Elapse(time.Second / 4)

				ctx, cancel := context.WithTimeout(t.Context(), 35*time.Second)
				defer cancel()
				if err := n.Leave(ctx); err != nil {
					t.Error(err)
				}
				testkit.Elapse(2 * time.Second) // the goroutine ends
			})
		})
	}
}

// The limit on chains does not apply while the work that Leave found still runs.
func TestRunningWork_LongWorkKeepsItsFollowUps(t *testing.T) {
	withOnlyHandler(t, func(t *testing.T, f *followUps, n *distgear.Node) {
		step := &action{Name: "step", Do: func(ctx context.Context, in string) (string, error) {
			return f.action.Call(ctx, n, distgear.Any(), in)
		}}
		err := errors.Join(n.Handle(step), workStarters["handler"](t, n, func(ctx context.Context, _ string) (string, error) {
			for range 6 {
				testkit.Elapse(10 * time.Second)
				if _, err := step.Call(ctx, n, distgear.Any(), ""); err != nil {
					t.Error(err)
				}
			}
			return "", nil
		}))
		synctest.Wait()
		if err := errors.Join(err, n.Leave(t.Context())); err != nil || f.ended.Load() != 6 {
			t.Errorf("%d of 6 calls have run: %v", f.ended.Load(), err)
		}
	})
}

package shared_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// leavingNodes runs body with a node that is to leave, and the node of the hub, which stays.
func leavingNodes(t *testing.T, body func(t *testing.T, network *testcluster.Network, old, next *distgear.Node)) {
	t.Helper()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		next := network.Join(distgear.Config{Name: "next", Serve: "127.0.0.1:4222", TTL: 3 * time.Second})
		body(t, network, network.Join(distgear.Config{Name: "old", Hub: next.HubURL()}), next)
	})
}

// A guard runs f while it holds something that excludes the guard of the same name on other nodes.
type guard func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error

// guards returns a guard for each kind of object with a Do.
func guards() map[string]guard {
	withToken := func(f func(context.Context) error) func(context.Context, shared.Token) error {
		return func(ctx context.Context, _ shared.Token) error { return f(ctx) }
	}
	return map[string]guard{
		"mutex": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			return shared.NewMutex(n, "mutex").Do(ctx, withToken(f))
		},
		"key": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			return shared.NewMap[string, int](n, "map").Key("k").Do(ctx, withToken(f))
		},
		"reader": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			if n.Name() == "old" {
				return shared.NewRWMutex(n, "rw").DoRead(ctx, withToken(f))
			}
			return shared.NewRWMutex(n, "rw").Do(ctx, withToken(f))
		},
		"semaphore": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			return shared.NewSemaphore(n, "semaphore", 2).Do(ctx, 2, withToken(f))
		},
		"election": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			return shared.NewElection(n, "election").Do(ctx, "v", withToken(f))
		},
		"once": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			return shared.NewOnce(n, "once").Do(ctx, f)
		},
		"wait group": func(ctx context.Context, n *distgear.Node, f func(context.Context) error) error {
			group := shared.NewWaitGroup(n, "group")
			if n.Name() == "old" {
				return group.Do(ctx, f)
			}
			return errors.Join(group.Wait(ctx), f(ctx))
		},
	}
}

// wantTook checks the time since began, to half a second.
func wantTook(t *testing.T, what string, began time.Time, want time.Duration) {
	t.Helper()
	if took := time.Since(began); took < want || took > want+time.Second/2 {
		t.Errorf("%s took %v, want %v", what, took, want)
	}
}

func TestLeave_AwaitsHolders(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
		var all sync.WaitGroup
		for kind, do := range guards() {
			var returned atomic.Bool
			all.Go(func() {
				is(t, kind, do(t.Context(), old, func(ctx context.Context) error {
					defer returned.Store(true)
					<-ctx.Done()
					is(t, kind+", the cause", context.Cause(ctx), distgear.ErrLeft)
					testkit.Elapse(3 * time.Second)

					// It can finish its work, but begin nothing that needs a lock.
					_, err := shared.NewCounter(old, "finished").Add(t.Context(), 1)
					is(t, kind+", another lock", shared.NewMutex(old, "another").Do(t.Context(), nothing), distgear.ErrLeft)
					return errors.Join(err, ctx.Err())
				}), distgear.ErrLeft, context.Canceled)
			})
			synctest.Wait()

			all.Go(func() {
				err := do(t.Context(), next, func(context.Context) error {
					if !returned.Load() {
						return errors.New("two functions run at once")
					}
					return nil
				})
				if err != nil {
					t.Errorf("%s: %v", kind, err)
				}
			})
		}
		synctest.Wait()

		began := time.Now()
		must(t, old.Leave(t.Context()))
		all.Wait()
		wantTook(t, "the handover", began, 3*time.Second)
		if finished, err := shared.NewCounter(next, "finished").Load(t.Context()); err != nil || finished != int64(len(guards())) {
			t.Errorf("%d functions have finished: %v", finished, err)
		}
	})
}

func TestLeave_AwaitsHoldersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Join(t, distgear.Config{Name: "old"})
		var running atomic.Int64
		for _, do := range guards() {
			running.Add(1)
			later(func() error {
				return do(t.Context(), n, func(ctx context.Context) error {
					defer running.Add(-1)
					<-ctx.Done()
					testkit.Elapse(time.Second)
					return nil
				})
			})
		}
		_, err := shared.NewMutex(n, "kept").Lock(t.Context())
		must(t, err)
		waits := later(func() error { return shared.NewMutex(n, "kept").Do(t.Context(), nothing) })
		synctest.Wait()

		if err := n.Leave(t.Context()); err != nil || running.Load() > 0 {
			t.Errorf("%d functions still run: %v", running.Load(), err)
		}
		is(t, "the waiter", <-waits, distgear.ErrLeft)
	})
}

// What a function holds that does not return passes on no sooner than after a kill. What it does not hold is free at once.
func TestLeave_HolderThatDoesNotReturn(t *testing.T) {
	for _, c := range []struct {
		name  string
		ended bool // the context of Leave
		want  time.Duration
	}{{"mutex", false, 5 * time.Second}, {"election", true, time.Second}} {
		leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
			do := guards()[c.name]
			must(t, shared.NewMutex(old, "cached").Do(t.Context(), nothing))
			later(func() error {
				return do(t.Context(), old, func(context.Context) error { <-t.Context().Done(); return nil })
			})
			synctest.Wait()

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.ended {
				cancel()
			}
			began := time.Now()
			if err := old.Leave(ctx); !strings.Contains(fmt.Sprint(err), fmt.Sprintf("%q", c.name)) {
				t.Errorf("Leave: %v", err)
			}
			must(t, shared.NewMutex(next, "cached").Do(t.Context(), nothing))
			wantTook(t, "Leave", began, c.want)

			began = time.Now()
			must(t, do(t.Context(), next, func(context.Context) error { return nil }))
			if took := time.Since(began); took < 7*time.Second {
				t.Errorf("the %s passed on after %v", c.name, took)
			}
		})
	}
}

func TestLeave_WithinDo(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
		began := time.Now()
		err := shared.NewMutex(old, "m").Do(t.Context(), func(ctx context.Context, _ shared.Token) error {
			err := old.Leave(ctx)
			wantTook(t, "Leave", began, time.Second)
			if _, err := shared.NewMutex(next, "m").Lock(brief(t, 1000)); err == nil {
				t.Error("the mutex has two holders")
			}
			return err
		})
		if !strings.Contains(fmt.Sprint(err), "did not return") {
			t.Error(err)
		}
	})
}

// The holder of a lease is notified. If it unlocks, the lock passes on at once; otherwise when the session has expired.
func TestLeave_Leases(t *testing.T) {
	for _, unlocks := range []bool{true, false} {
		leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
			lease, err := shared.NewMutex(old, "m").Lock(t.Context())
			must(t, err)
			left := later(func() error { return old.Leave(t.Context()) })
			<-lease.Lost()

			began, want := time.Now(), time.Second
			entered := later(func() error { return shared.NewMutex(next, "m").Do(t.Context(), nothing) })
			if testkit.Elapse(time.Second / 2); unlocks {
				must(t, lease.Unlock())
				want = time.Second / 2
			}
			must(t, <-entered)
			took := time.Since(began)
			if must(t, <-left); took < want || took > want+time.Second/4 {
				t.Errorf("unlocks: %v; the mutex passed on after %v", unlocks, took)
			}
		})
	}
}

// A Once is done if its function returns nil, whether Leave has cancelled it or the program.
func TestLeave_OnceIsDone(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
		signalled, signal := context.WithCancel(t.Context())
		finish := func(ctx context.Context) error { <-ctx.Done(); return nil }
		results := map[string]<-chan error{
			"by Leave":  later(func() error { return shared.NewOnce(old, "by Leave").Do(t.Context(), finish) }),
			"by signal": later(func() error { return shared.NewOnce(old, "by signal").Do(signalled, finish) }),
		}
		synctest.Wait()
		signal()
		must(t, old.Leave(t.Context()))

		for name, result := range results {
			done, err := shared.NewOnce(next, name).Done(t.Context())
			if err = errors.Join(err, <-result); !done || err != nil {
				t.Errorf("cancelled %s: done: %v, %v", name, done, err)
			}
		}
	})
}

func TestLeave_WaitsEndClean(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
		ctx := t.Context()
		lease, err := shared.NewMutex(next, "m").Lock(ctx)
		must(t, err)
		lead, err := shared.NewElection(next, "e").Campaign(ctx, "next")
		must(t, err)
		empty, full := shared.NewQueue[int](old, "empty", 1), shared.NewQueue[int](old, "full", 1)
		must(t, errors.Join(full.Put(ctx, 7), shared.NewWaitGroup(next, "g").Add(ctx, 1)))
		monitor := shared.NewMutex(old, "monitor")

		waits := map[string]<-chan error{
			"lock":       later(func() error { return shared.NewMutex(old, "m").Do(ctx, nothing) }),
			"campaign":   later(func() error { return shared.NewElection(old, "e").Do(ctx, "old", nothing) }),
			"take":       later(func() error { _, err := empty.Take(ctx); return err }),
			"take many":  later(func() error { _, err := empty.TakeN(ctx, 2); return err }),
			"put":        later(func() error { return full.Put(ctx, 8) }),
			"put many":   later(func() error { _, err := full.PutAll(ctx, 9, 10); return err }),
			"transfer":   later(func() error { _, err := empty.Transfer(ctx, full); return err }),
			"latch":      later(func() error { return shared.NewLatch(old, "l", 1).Wait(ctx) }),
			"wait group": later(func() error { return shared.NewWaitGroup(old, "g").Wait(ctx) }),
			"condition":  waitOn(ctx, t, monitor, shared.NewCond(monitor, "never"), 0, make(chan int, 1)).err,
		}
		subscription, err := shared.NewTopic[int](old, "topic").Subscribe(ctx, 1)
		must(t, err)
		synctest.Wait()

		began := time.Now()
		must(t, old.Leave(ctx))
		wantTook(t, "Leave", began, 0)
		for what, w := range waits {
			if err := <-w; !errors.Is(err, distgear.ErrLeft) || errors.Is(err, distgear.ErrUnknown) {
				t.Errorf("%s: %v", what, err)
			}
		}
		for _, err := range subscription.All(ctx) {
			is(t, "the subscription", err, distgear.ErrLeft, shared.ErrSessionLost)
		}

		must(t, errors.Join(lease.Unlock(), lead.Resign()))
		if items, err := shared.NewQueue[int](next, "full", 1).Drain(ctx); err != nil || len(items) != 1 {
			t.Error(items, err)
		}
	})
}

// Each way to take is repeated over a slow link until the node has left, by functions that Leave cancels and by
// goroutines that it does not. No outcome is unknown.
func TestLeave_LosesNoItem(t *testing.T) {
	leavingNodes(t, func(t *testing.T, network *testcluster.Network, old, next *distgear.Node) {
		const items = 500
		count := func(ok bool, err error) (int, error) {
			if ok && err == nil {
				return 1, nil
			}
			return 0, err
		}
		takes := map[string]func(context.Context, *shared.Queue[int]) (int, error){
			"Take": func(ctx context.Context, q *shared.Queue[int]) (int, error) {
				_, err := q.Take(ctx)
				return count(true, err)
			},
			"Poll": func(ctx context.Context, q *shared.Queue[int]) (int, error) {
				_, ok, err := q.Poll(ctx)
				return count(ok, err)
			},
			"TakeN": func(ctx context.Context, q *shared.Queue[int]) (int, error) {
				got, err := q.TakeN(ctx, 3)
				return len(got), err
			},
			"Put and Drain": func(ctx context.Context, q *shared.Queue[int]) (int, error) {
				if err := q.Put(ctx, 0); err != nil {
					return 0, err
				}
				got, err := q.Drain(ctx)
				return len(got) - 1, err
			},
			"a transaction": func(ctx context.Context, q *shared.Queue[int]) (int, error) {
				return count(true, shared.Atomically(ctx, old, func(tx *shared.Tx) error { _, err := q.In(tx).Take(); return err }))
			},
		}

		network.Delay("old", 20*time.Millisecond)
		var takers sync.WaitGroup
		for how, take := range takes {
			for i := range 4 {
				name := fmt.Sprint(how, i)
				_, err := shared.NewQueue[int](next, name, 0).PutAll(t.Context(), make([]int, items)...)
				must(t, err)

				taken := 0
				loop := func(ctx context.Context, _ shared.Token) error {
					for {
						n, err := take(ctx, shared.NewQueue[int](old, name, 0))
						if taken += n; err != nil {
							return err
						}
					}
				}
				takers.Go(func() {
					var err error
					if i%2 == 0 {
						err = loop(t.Context(), 0)
					} else {
						err = shared.NewMutex(old, name+" lock").Do(t.Context(), loop)
					}
					remaining, lenErr := shared.NewQueue[int](next, name, 0).Len(t.Context())
					if !errors.Is(err, distgear.ErrLeft) || errors.Is(err, distgear.ErrUnknown) || lenErr != nil || taken+remaining != items {
						t.Errorf("%s: %d taken and %d left of %d: %v, %v", name, taken, remaining, items, err, lenErr)
					}
				})
				testkit.Elapse(11 * time.Millisecond) // so that they are at different points of their round trips
			}
		}
		testkit.Elapse(200 * time.Millisecond)

		must(t, old.Leave(t.Context()))
		takers.Wait()
	})
}

// Without a hub, Leave waits only for takes, and only for its stated time.
func TestLeave_WithoutAHub(t *testing.T) {
	leavingNodes(t, func(t *testing.T, network *testcluster.Network, old, _ *distgear.Node) {
		took := later(func() error { _, err := shared.NewQueue[int](old, "q", 0).Take(t.Context()); return err })
		synctest.Wait()
		network.Cut("old")

		began := time.Now()
		must(t, old.Leave(t.Context()))
		if took := time.Since(began); took > 8*time.Second {
			t.Errorf("Leave took %v", took)
		}
		is(t, "the take", <-took, distgear.ErrUnknown)
	})
}

// The usual program cancels its context first, and then leaves.
func TestLeave_AfterTakesWereCancelled(t *testing.T) {
	leavingNodes(t, func(t *testing.T, network *testcluster.Network, old, next *distgear.Node) {
		takes := map[string]func(context.Context, *shared.Queue[int]) error{
			"poll":  func(ctx context.Context, q *shared.Queue[int]) error { _, _, err := q.Poll(ctx); return err },
			"drain": func(ctx context.Context, q *shared.Queue[int]) error { _, err := q.Drain(ctx); return err },
		}
		for name := range takes {
			_, err := shared.NewQueue[int](old, name, 0).PutAll(t.Context(), 1, 2, 3)
			must(t, err)
		}

		const latency = 100 * time.Millisecond
		network.Delay("old", latency)
		for name, inFlight := range map[string]time.Duration{"poll": latency, "drain": 3 * latency} { // Drain asks for the length first
			ctx, cancel := context.WithTimeout(t.Context(), inFlight)
			is(t, name, takes[name](ctx, shared.NewQueue[int](old, name, 0)), context.DeadlineExceeded)
			cancel()
		}

		must(t, old.Leave(t.Context()))
		for name := range takes {
			if n, err := shared.NewQueue[int](next, name, 0).Len(t.Context()); n != 3 || err != nil {
				t.Errorf("%s: %d of 3 items are left: %v", name, n, err)
			}
		}
	})
}

// A context may end while the node still waits for its work, as that of a task does after Grace.
func TestLeave_AnswersChangesWhileItDrains(t *testing.T) {
	leavingNodes(t, func(t *testing.T, network *testcluster.Network, old, _ *distgear.Node) {
		counter := shared.NewCounter(old, "c")
		add := &distgear.Action[int, int]{Name: "add", Do: func(ctx context.Context, _ int) (int, error) {
			testkit.Elapse(time.Second) // Leave begins
			ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			if _, err := counter.Add(ctx, 1); err != nil {
				t.Error(err)
			}
			return 0, nil
		}}
		must(t, errors.Join(counter.Store(t.Context(), 0), old.Handle(add), add.Send(t.Context(), old, distgear.On("old"), 0)))
		network.Delay("old", 100*time.Millisecond)
		must(t, old.Leave(t.Context()))
	})
}

func TestLeave_MemberThatDoesNotReturn(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, old, next *distgear.Node) {
		_, err := shared.NewMutex(old, "lease").Lock(t.Context())
		must(t, err)
		later(func() error {
			return shared.NewWaitGroup(old, "group").Do(t.Context(), func(context.Context) error { <-t.Context().Done(); return nil })
		})
		synctest.Wait()

		began := time.Now()
		if err := old.Leave(t.Context()); !strings.Contains(fmt.Sprint(err), "a wait group") {
			t.Errorf("Leave: %v", err)
		}
		must(t, shared.NewMutex(next, "lease").Do(t.Context(), nothing))
		wantTook(t, "the end of the session", began, 5*time.Second)
	})
}

// Goroutines that the function starts keep their context until that of the caller ends.
func TestWaitGroup_ContextOutlivesDo(t *testing.T) {
	leavingNodes(t, func(t *testing.T, _ *testcluster.Network, n, _ *distgear.Node) {
		type key struct{}
		parent, cancel := context.WithCancelCause(t.Context())
		var kept []context.Context
		for i := range 2 {
			must(t, shared.NewWaitGroup(n, "group").Do(context.WithValue(parent, key{}, i), func(ctx context.Context) error {
				kept = append(kept, ctx)
				return nil
			}))
			if ctx := kept[i]; ctx.Err() != nil || ctx.Value(key{}) != i {
				t.Errorf("call %d: the context has the value %v and the error %v", i, ctx.Value(key{}), ctx.Err())
			}
		}

		cause := errors.New("enough")
		cancel(cause)
		for _, ctx := range kept {
			<-ctx.Done()
			is(t, "the cause", context.Cause(ctx), cause)
		}
	})
}

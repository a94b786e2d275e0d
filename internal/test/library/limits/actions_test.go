package limits_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// A way runs an action with an input and a key, and waits for it.
type way func(ctx context.Context, n *distgear.Node, in, key string) error

// everyWay lets the world run an action in all ways. The callers do not know its limits.
func everyWay(w *world, a *action) []way {
	plain, durable := stepOf(a.Name, false), stepOf(a.Name, true)
	plain.Name = "plain"
	w.handle(a, plain, durable)

	byName := &action{Name: a.Name, Do: a.Do, Timeout: 2 * time.Second}
	ways := []way{func(ctx context.Context, n *distgear.Node, in, key string) error {
		_, err := byName.Call(distgear.WithKey(ctx, key), n, distgear.Any(), in)
		return err
	}}
	for _, e := range []*event{plain, durable} {
		ways = append(ways, func(ctx context.Context, n *distgear.Node, in, key string) error {
			f, err := e.Raise(ctx, n, in, distgear.Key(key))
			if err == nil {
				_, err = f.Wait(ctx)
			}
			return err
		})
	}

	worker := w.front
	if !w.alone {
		worker = w.join("worker")
	}
	for _, cfg := range []executor.Config{{}, {Durable: true}} {
		name := fmt.Sprint("tasks-", cfg.Durable)
		go cfg.New(worker, name).Work(context.Background(), 8, a) //nolint:errcheck // it ends with the node
		ex := cfg.New(w.front, name)
		ways = append(ways, func(ctx context.Context, _ *distgear.Node, in, key string) error {
			f, err := executor.Submit(ctx, ex, byName, in, executor.Key(key))
			if err == nil {
				_, err = f.Wait(ctx)
			}
			return err
		})
	}
	synctest.Wait()
	return ways
}

func TestActionLimits_HoldHoweverItIsInvoked(t *testing.T) {
	for name, c := range map[string]struct {
		limits            distgear.Limits
		atOnce, perSecond int
	}{
		"Concurrency":    {distgear.Limits{Concurrency: 1}, 1, 1},
		"KeyConcurrency": {distgear.Limits{KeyConcurrency: 1}, 2, 2},
		"Rate":           {distgear.Limits{Rate: 2}, 3, 2},
		"KeyRate":        {distgear.Limits{KeyRate: 0.5}, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			everyBubble(t, func(t *testing.T, w *world) {
				var m meter
				var calls sync.WaitGroup
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()

				// The last ones wait for longer than their Timeout, and than the default of Queue.
				for i, run := range everyWay(w, &action{Name: "charge", Limits: c.limits, Do: m.work(1100 * time.Millisecond)}) {
					for j := range 6 {
						calls.Go(func() {
							if err := run(ctx, w.front, fmt.Sprint(i, ".", j), fmt.Sprint("key", j%2)); err != nil {
								t.Errorf("way %d: %v", i, err)
							}
						})
					}
				}
				calls.Wait()

				if most, _ := m.busiest(time.Second); len(m.begun()) != 30 || m.mostAtOnce() != c.atOnce || most != c.perSecond {
					t.Errorf("%d attempts, %d at once, %d in a second", len(m.begun()), m.mostAtOnce(), most)
				}
			})
		})
	}
}

func TestActionLimits_AWaitingRunIsOnNoNodeAndKeepsItsPlace(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		w.handle(&action{Name: "charge", Limits: distgear.Limits{Rate: 0.2}, Do: m.work(0)}, stepOf("charge", true))
		var all []*distgear.Future[string]
		for i := range 5 {
			all = append(all, w.raise("job", fmt.Sprint("r", i), distgear.Key("large")))
			time.Sleep(10 * time.Millisecond)
		}

		time.Sleep(3 * time.Second)
		if rec := w.find("r4"); rec.State != record.Waiting || rec.Node != "" || rec.Limit != "Rate of charge" {
			t.Errorf("a run whose step waits: %+v", rec)
		}

		// Neither leaves a gap.
		must.OK(t, errors.Join(w.front.CancelRun(t.Context(), "r2"), w.front.TerminateRun(t.Context(), "r3", "test")))
		w.await(all[0], all[1], all[4], w.raise("job", "small", distgear.Key("small")))
		if _, span := m.busiest(time.Second); !slices.Equal(m.begun(), []string{"r0", "r1", "small", "r4"}) || span > 15100*time.Millisecond {
			t.Errorf("the steps began as %v within %s", m.begun(), span)
		}
	})
}

func TestActionLimits_RateIsKeptAndUsedWithSlowAndLostNodes(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		charge, job := &action{Name: "charge", Limits: distgear.Limits{Rate: 50}, Do: m.work(0)}, stepOf("charge", true)
		w.handle(charge, job)
		w.join("c", charge, job)
		all := w.raiseMany("job", "r", 550)

		// Each message takes 5 ms, and the runs are suspended after a second.
		for _, name := range []cluster.NodeName{"a", "b", "c"} {
			w.network.Delay(name, 5*time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		before := len(m.begun())
		if time.Sleep(5 * time.Second); len(m.begun())-before < 5*50*95/100 {
			t.Errorf("%d starts in 5s", len(m.begun())-before)
		}

		// What is held up on the way to b arrives all at once.
		w.network.Cut("b")
		time.Sleep(900 * time.Millisecond)
		w.network.Heal("b")
		time.Sleep(1500 * time.Millisecond)
		w.network.Cut("c")
		defer w.network.Heal("c")

		w.await(all...)
		if most, _ := m.busiest(time.Second); most > 50 {
			t.Errorf("%d starts in a second", most)
		}
	})
}

func TestActionLimits_ALostNodeStopsBeforeItsPlaceIsGivenAway(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Concurrency: 1}, Timeout: time.Hour, Do: m.work(30 * time.Second)}
		a := w.join("a", charge)
		w.join("b", charge)

		lost := make(chan error, 1)
		go func() { _, err := charge.Call(t.Context(), a, distgear.On("a"), "first"); lost <- err }()
		time.Sleep(time.Second)
		w.network.Cut("a")
		defer w.network.Heal("a")

		_, err := charge.Call(t.Context(), w.front, distgear.On("b"), "second")
		must.OK(t, err)
		if err := <-lost; !errors.Is(err, distgear.ErrCancelled) || m.mostAtOnce() != 1 {
			t.Errorf("%d at once; the first: %v", m.mostAtOnce(), err)
		}
	})
}

func TestActionLimits_QueueAndContextEndTheWait(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		impatient := &action{Name: "charge", QueueTimeout: 5 * time.Second}
		w.handle(&action{Name: "charge", Limits: distgear.Limits{Rate: 0.01}, Do: m.work(0)},
			&event{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				var p distgear.Plan
				impatient.Step(&p, distgear.Any(), in)
				return "", r.Do(ctx, &p)
			}})
		_, err := impatient.Call(t.Context(), w.front, distgear.Any(), "first")
		must.OK(t, err)

		began := time.Now()
		_, callErr := impatient.Call(t.Context(), w.front, distgear.Any(), "call")
		_, runErr := w.raise("job", "run").Wait(t.Context())
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, ctxErr := impatient.Call(brief, w.front, distgear.Any(), "brief")

		if !errors.Is(callErr, distgear.ErrQueueTimeout) || !errors.Is(runErr, distgear.ErrQueueTimeout) ||
			!errors.Is(ctxErr, context.DeadlineExceeded) || distgear.OutcomeOf(ctxErr) != distgear.NeverRan {
			t.Errorf("call: %v; run: %v; context: %v", callErr, runErr, ctxErr)
		}
		if took := time.Since(began).Round(time.Second); took != 11*time.Second || len(m.begun()) != 1 {
			t.Errorf("it took %s, and %v have begun", took, m.begun())
		}
	})
}

func TestActionLimits_RetriesAndUndosCount_AndARollbackStartsNoWaitingStep(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		var attempts atomic.Int64
		book := &action{
			Name: "book", Retries: 1, Limits: distgear.Limits{Rate: 0.25},
			Do: func(context.Context, string) (string, error) {
				n := attempts.Add(1)
				if m.begin(fmt.Sprint("do", n)); n == 1 {
					return "", distgear.Clean(errors.New("busy"))
				}
				return "", nil
			},
			Undo: func(context.Context, distgear.Did[string, string]) error { m.begin("undo"); return nil },
		}
		fail := &action{Name: "fail", Do: func(context.Context, string) (string, error) { return "", distgear.Clean(errors.New("no")) }}
		w.handle(book, fail, &event{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
			p := distgear.Plan{Rollback: true}
			first := book.Step(&p, distgear.Any(), "")
			for i := range 150 {
				book.Step(&p, distgear.Any(), "", first).Named(fmt.Sprint("later", i))
			}
			fail.Step(&p, distgear.Any(), "", first)
			return "", r.Do(ctx, &p)
		}})

		_, err := w.raise("job", "r").Wait(t.Context())
		most, span := m.busiest(4 * time.Second)
		if w.find("r").State != record.RolledBack || !slices.Equal(m.begun(), []string{"do1", "do2", "undo"}) || most != 1 || span > 8100*time.Millisecond {
			t.Errorf("%v began within %s: %v", m.begun(), span, err)
		}
	})
}

func TestActionLimits_AWidePlanWithKeysOfItsSteps(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		mail := &action{Name: "mail", Limits: distgear.Limits{KeyConcurrency: 1}, Do: m.work(10 * time.Millisecond)}
		w.handle(mail, &event{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
			var p distgear.Plan
			for i := range 240 {
				mail.Step(&p, distgear.Any(), fmt.Sprint(i)).Named(fmt.Sprint(i)).Key(fmt.Sprint("domain", i%2))
			}
			return "", r.Do(ctx, &p)
		}})

		w.await(w.raise("job", "r", distgear.Key("ann")))
		if len(m.begun()) != 240 || m.mostAtOnce() != 2 {
			t.Errorf("%d steps, %d at once", len(m.begun()), m.mostAtOnce())
		}
	})
}

func TestActionLimits_ACallOfItselfWorksInItsPlace_AndTimeoutStillEnds(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		walk := &action{Name: "walk", Timeout: time.Second, Limits: distgear.Limits{Concurrency: 1}}
		walk.Do = func(ctx context.Context, in string) (string, error) {
			if len(in) < 2 {
				return walk.Call(ctx, w.front, distgear.Any(), in+"+")
			}
			if in == "hang" {
				<-ctx.Done()
			}
			return in, ctx.Err()
		}
		must.OK(t, w.front.Handle(walk))

		out, err := walk.Call(t.Context(), w.front, distgear.Any(), "")
		_, hangErr := walk.Call(t.Context(), w.front, distgear.Any(), "hang")
		if out != "++" || err != nil || !errors.Is(hangErr, distgear.ErrTimeout) {
			t.Errorf("got %q, %v, and %v", out, err, hangErr)
		}
	})
}

func TestActionLimits_SendWaitsAtTheWorker(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{KeyRate: 0.1}, Do: m.work(0)}
		w.handle(charge)
		for i := range 3 {
			must.OK(t, charge.Send(distgear.WithKey(t.Context(), "ann"), w.front, distgear.Any(), fmt.Sprint(i)))
		}

		time.Sleep(21 * time.Second)
		if most, _ := m.busiest(10 * time.Second); len(m.begun()) != 3 || most != 1 {
			t.Errorf("%v have begun, %d in 10s", m.begun(), most)
		}
	})
}

func TestActionLimits_ABacklogOutlastsItsWorkersAndItsLimits(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		version := func(rate float64) *action {
			return &action{Name: "charge", Limits: distgear.Limits{Rate: rate}, Do: m.work(0)}
		}
		w.handle(stepOf("charge", true))
		worker := w.join("first", version(0.05))
		all := w.raiseMany("job", "r", 10)

		time.Sleep(3 * time.Second)
		must.OK(t, worker.Leave(t.Context()))
		time.Sleep(3 * time.Second)
		worker = w.join("second", version(0.05))
		if time.Sleep(10 * time.Second); len(m.begun()) != 1 {
			t.Errorf("after a restart, %v have begun", m.begun())
		}

		w.join("third", version(0))
		must.OK(t, worker.Leave(t.Context()))
		began := time.Now()
		if w.await(all...); time.Since(began) > time.Second {
			t.Errorf("without limits the backlog took %s", time.Since(began))
		}
	})
}

package limits_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// The tests in this file have work that could keep other work from its turn.

func TestActionLimits_WaitingTasksLeaveTheSlotsToOthers(t *testing.T) {
	for _, cfg := range []executor.Config{{}, {Durable: true}} {
		t.Run(fmt.Sprint("durable=", cfg.Durable), func(t *testing.T) {
			everyBubble(t, func(t *testing.T, w *world) {
				var m meter
				charge := &action{Name: "charge", Limits: distgear.Limits{KeyRate: 0.5}, Do: m.work(0)}
				other := &action{Name: "other", Do: func(context.Context, string) (string, error) { return "", nil }}
				worker := w.front
				if !w.alone {
					worker = w.join("worker")
				}
				go cfg.New(worker, "tasks").Work(context.Background(), 4, charge, other) //nolint:errcheck // it ends with the node
				synctest.Wait()

				ex := cfg.New(w.front, "tasks")
				submit := func(a *action, in, key string) *executor.Future[string] {
					f, err := executor.Submit(t.Context(), ex, a, in, executor.Key(key))
					must.OK(t, err)
					return f
				}
				await := func(all ...*executor.Future[string]) {
					for _, f := range all {
						_, err := f.Wait(t.Context())
						must.OK(t, err)
					}
				}

				var backlog []*executor.Future[string]
				for i := range 12 {
					backlog = append(backlog, submit(charge, fmt.Sprint(i), "large"))
				}

				time.Sleep(500 * time.Millisecond)
				began := time.Now()
				for i := range 3 {
					await(submit(other, "", "large"), submit(charge, fmt.Sprint("small", i), fmt.Sprint("small", i)))
				}
				if took := time.Since(began); took > 500*time.Millisecond {
					t.Errorf("other actions and keys took %s", took)
				}

				if await(backlog...); time.Since(began) > 22*time.Second {
					t.Errorf("the backlog took %s", time.Since(began))
				}
			})
		})
	}
}

func TestActionLimits_ASlowReplayDoesNotMissItsTurnForEver(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		job := stepOf("charge", true)
		step := job.On
		job.On = func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			time.Sleep(2500 * time.Millisecond)
			return step(ctx, r, in)
		}
		w.handle(job, &action{Name: "charge", Limits: distgear.Limits{Concurrency: 1}, Do: m.work(1500 * time.Millisecond)})
		w.await(w.raiseMany("job", "r", 8)...)
	})
}

func TestActionLimits_StepsThatWaitNoMoreLeaveTheLine(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Concurrency: 1}, Timeout: time.Hour, Do: m.work(10 * time.Second)}
		w.handle(charge, &event{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			var p distgear.Plan
			(&action{Name: "charge", QueueTimeout: 5 * time.Second, Timeout: time.Hour}).Step(&p, distgear.Any(), in)
			_ = r.Do(ctx, &p) // all but the first give up
			return "", r.Sleep(ctx, 30*time.Second)
		}})
		all := w.raiseMany("job", "r", 6)

		time.Sleep(11 * time.Second)
		_, err := (&action{Name: "charge", QueueTimeout: time.Second}).Call(t.Context(), w.front, distgear.Any(), "call")
		must.OK(t, err)
		w.await(all...)
	})
}

func TestActionLimits_ACallThatMissesItsTurnWaitsForAnother(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		w := &world{t: t, network: network, front: network.StartHub("front", 30*time.Second)}
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 0.05}, Do: m.work(0)}
		a := w.join("a", charge)
		w.join("b", charge)

		// The first command reaches b after its ticket has lapsed, and the second has taken its share.
		w.network.Cut("b")
		var calls sync.WaitGroup
		for _, node := range []cluster.NodeName{"b", "a"} {
			calls.Go(func() {
				if _, err := charge.Call(t.Context(), a, distgear.On(node), string(node)); err != nil {
					t.Errorf("the call of %s: %v", node, err)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(3 * time.Second)
		w.network.Heal("b")
		calls.Wait()
	})
}

func TestActionLimits_HoldAtANodeThatDoesNotHaveThemYet(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		earlier := &action{Name: "charge", Do: m.work(3 * time.Second)}
		n := w.join("earlier", earlier)
		w.join("later", &action{Name: "charge", Limits: distgear.Limits{Concurrency: 1}, Do: earlier.Do})

		var calls sync.WaitGroup
		for i, caller := range []*distgear.Node{n, n, w.front, w.front} {
			calls.Go(func() {
				if _, err := earlier.Call(t.Context(), caller, distgear.On("earlier"), fmt.Sprint(i)); err != nil {
					t.Error(err)
				}
			})
		}
		if calls.Wait(); m.mostAtOnce() != 1 {
			t.Errorf("%d at once", m.mostAtOnce())
		}
	})
}

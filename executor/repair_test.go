package executor_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// startWork calls Work until stop is called, or the test ends.
func startWork(t *testing.T, ex *executor.Executor, action distgear.Handler) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	worker.Go(func() {
		if err := ex.Work(ctx, 8, action); err != nil {
			t.Error(err)
		}
	})

	stop = func() {
		cancel()
		worker.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestKeyConcurrency_ARetriedTaskKeepsItsPlace(t *testing.T) {
	for name, durable := range map[string]bool{"fast": false, "durable": true} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				var mu sync.Mutex
				var attempts []int
				apply := &distgear.Action[int, int]{Name: "apply", Retries: 1, Do: func(_ context.Context, change int) (int, error) {
					mu.Lock()
					defer mu.Unlock()
					if attempts = append(attempts, change); len(attempts) == 2 {
						return 0, distgear.RetryAfter(errTold, 2*time.Second)
					}
					return 0, nil
				}}

				ex := executor.Config{Durable: durable, KeyConcurrency: 1}.New(start.Handling(), "changes")
				startWork(t, ex, apply)
				for change := range 4 {
					_, err := executor.Submit(t.Context(), ex, apply, change, executor.Key("account"))
					must.OK(t, err)
				}
				must.OK(t, ex.Await(t.Context()))

				if want := []int{0, 1, 1, 2, 3}; !slices.Equal(attempts, want) {
					t.Errorf("the attempts are %v, want %v", attempts, want)
				}
			})
		})
	}
}

func TestDurable_AFailedTaskCanBeRetriedLater(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, n := t.Context(), network.New(geartest.Nodes{}).Here()
		ops := executor.Operate(n)
		mail := &distgear.Action[int, int]{Name: "mail", Do: func(context.Context, int) (int, error) { return 0, errTold }}

		for name, retainFailed := range map[string]time.Duration{"default": 0, "brief": time.Second} {
			ex := executor.Config{Durable: true, Retain: 2 * time.Second, RetainFailed: retainFailed}.New(n, name)
			startWork(t, ex, mail)
			_, err := executor.Submit(ctx, ex, mail, 0, executor.ID("t"))
			must.OK(t, err)
			must.OK(t, ex.Await(ctx))
		}

		time.Sleep(5 * time.Second)
		must.OK(t, ops.Retry(ctx, "default", "t"))
		if err := ops.Retry(ctx, "brief", "t"); !errors.Is(err, executor.ErrNoTask) {
			t.Errorf("a retry after RetainFailed: %v", err)
		}
	})
}

func TestDurable_ALongerTimeoutReachesTheBacklog(t *testing.T) {
	for name, fix := range map[string]*distgear.Action[int, int]{"Timeout": {Timeout: 2 * time.Minute}, "Heartbeat": {Heartbeat: 2 * time.Minute}} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				c := network.New(geartest.Nodes{Count: 1})
				ctx, n, cfg := t.Context(), c.Here(), executor.Config{Durable: true, Retain: time.Hour}
				ex := cfg.New(n, "exports")

				// An export takes longer than the default timeout too.
				old := &distgear.Action[int, int]{Name: "export", Timeout: time.Second, Do: func(ctx context.Context, _ int) (int, error) {
					select {
					case <-ctx.Done():
						return 0, ctx.Err()
					case <-time.After(40 * time.Second):
						return 0, nil
					}
				}}

				// One task fails under the old release, and the others wait.
				stop := startWork(t, ex, old)
				_, err := executor.Submit(ctx, ex, old, 0, executor.ID("retried"))
				must.OK(t, err)
				must.OK(t, ex.Await(ctx))
				stop()
				must.OK(t, executor.Operate(n).Retry(ctx, "exports", "retried"))

				_, err = executor.Submit(ctx, ex, old, 0, executor.ID("submitted"))
				must.OK(t, err)
				must.OK(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
					_, err := executor.SubmitIn(ctx, tx, ex, old, 0, executor.ID("transacted"))
					return err
				}))
				for id, timeout := range map[executor.ID]time.Duration{"named": 0, "fixed": time.Second} {
					task := executor.Named{Action: "export", Input: []byte("0"), Timeout: timeout, Options: []executor.TaskOption{id}}
					_, err = executor.Operate(n).Submit(ctx, "exports", task, true)
					must.OK(t, err)
				}
				must.OK(t, executor.Every(ctx, ex, "yearly", "@yearly", old, 0))
				scheduled, err := executor.Operate(n).RunSchedule(ctx, "exports", "yearly")
				must.OK(t, err)

				fix.Name, fix.Do = old.Name, old.Do
				startWork(t, cfg.New(c.Node(c.Name(0)), "exports"), fix)
				for id, want := range map[executor.TaskID]error{
					"retried": nil, "submitted": nil, "transacted": nil, "named": nil, scheduled: nil, "fixed": distgear.ErrTimeout,
				} {
					f, err := executor.Find[int](ctx, ex, id)
					must.OK(t, err)
					if _, err := f.Wait(ctx); !errors.Is(err, want) {
						t.Errorf("task %s has ended with %v, want %v", id, err, want)
					}
				}
			})
		})
	}
}

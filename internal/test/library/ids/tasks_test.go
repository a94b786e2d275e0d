package ids_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

type invoice struct {
	Tenant string
	Cents  int
}

// keyOf returns its task's idempotency key.
func keyOf[In any]() *distgear.Action[In, string] {
	return &distgear.Action[In, string]{Name: "key", Do: func(ctx context.Context, _ In) (string, error) { return distgear.IdempotencyKey(ctx), nil }}
}

// working returns an executor with a worker, which lasts until the node leaves.
func working(t *testing.T, n *distgear.Node, cfg executor.Config, actions ...distgear.Handler) *executor.Executor {
	ex := cfg.New(n, "pool")
	go func() {
		if err := ex.Work(context.Background(), 2, actions...); !errors.Is(err, distgear.ErrLeft) {
			t.Errorf("Work: %v", err)
		}
	}()
	return ex
}

func submit[In, Out any](t *testing.T, ex *executor.Executor, a *distgear.Action[In, Out], in In, opts ...executor.TaskOption) *executor.Future[Out] {
	t.Helper()
	f, err := executor.Submit(t.Context(), ex, a, in, opts...)
	must.OK(t, err)
	return f
}

func wantConflict[In, Out any](t *testing.T, ex *executor.Executor, a *distgear.Action[In, Out], in In, opts ...executor.TaskOption) {
	t.Helper()
	_, err := executor.Submit(t.Context(), ex, a, in, opts...)
	must.Fail(t, err, distgear.ErrConflict, "another ID")
}

// withEachQueueInBubble runs body alone and in a cluster, with an executor that is durable and one that is not.
func withEachQueueInBubble(t *testing.T, body func(t *testing.T, n *distgear.Node, cfg executor.Config)) {
	for name, durable := range map[string]bool{"plain": false, "durable": true} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				body(t, start.Handling(), executor.Config{Durable: durable})
			})
		})
	}
}

func TestTaskID_StandsForOneInput(t *testing.T) {
	withEachQueueInBubble(t, func(t *testing.T, n *distgear.Node, cfg executor.Config) {
		a, id := keyOf[invoice](), executor.ID("7")
		ex := working(t, n, cfg, a)

		open := submit(t, ex, a, invoice{Tenant: "ann"}, id, executor.Delay(time.Second))
		wantConflict(t, ex, a, invoice{Tenant: "bob"}, id)
		key := must.Result(t, open)
		wantConflict(t, ex, a, invoice{Tenant: "bob"}, id)
		wantConflict(t, ex, a, invoice{Tenant: "ann"}, id, executor.Batch("later"))

		// The next release has reordered the fields, and added one.
		type next struct {
			Cents, Discount int
			Tenant          string
		}
		must.Equal(t, "result of a repeat", must.Result(t, submit(t, ex, keyOf[next](), next{Tenant: "ann"}, id)), key)
		must.Equal(t, "result of a script's repeat", must.Result(t, submit(t, ex, keyOf[map[string]any](), map[string]any{"Cents": 0, "Tenant": "ann"}, id)), key)
		wantConflict(t, ex, keyOf[next](), next{Tenant: "ann", Discount: 1}, id)
	})
}

func TestTaskID_IsComparedWhereverTheTaskIs(t *testing.T) {
	for name, keys := range map[string]string{"plain": "", "encrypted": seal.NewKey()} {
		t.Run(name, func(t *testing.T) {
			testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
				n := start(geartest.Nodes{Configure: func(c *distgear.Config) { c.EncryptionKeys = keys }})
				a := keyOf[string]()
				ex := working(t, n, executor.Config{Durable: true}, a)

				large := strings.Repeat("x", 100<<10)
				key := must.Result(t, submit(t, ex, a, large+"a", executor.ID("large")))
				must.Equal(t, "result of a repeat", must.Result(t, submit(t, ex, a, large+"a", executor.ID("large"))), key)
				wantConflict(t, ex, a, large+"b", executor.ID("large"))

				// The node knows this task only through Find.
				inTx := func(ins ...string) error {
					return shared.Atomically(t.Context(), n, func(tx *shared.Tx) (err error) {
						for _, in := range ins {
							_, refusal := executor.SubmitIn(t.Context(), tx, ex, a, in, executor.ID("tx"), executor.Delay(time.Hour))
							err = errors.Join(err, refusal)
						}
						return err
					})
				}
				must.Fail(t, inTx("a", "b"), distgear.ErrConflict)
				must.OK(t, inTx("a", "a"))
				must.OK(t, inTx("a"))
				must.Fail(t, inTx("b"), distgear.ErrConflict)

				_, err := executor.Find[string](t.Context(), ex, "tx")
				must.OK(t, err)
				wantConflict(t, ex, a, "b", executor.ID("tx"))
				submit(t, ex, a, "a", executor.ID("tx"))
			})
		})
	}
}

func TestTaskID_IsRememberedForADayIfDurable(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var paid atomic.Int32
		pay := &distgear.Action[int, int32]{Name: "pay", Do: func(context.Context, int) (int32, error) { return paid.Add(1), nil }}
		ex := working(t, network.StartHub("hub", time.Hour), executor.Config{Durable: true}, pay)

		must.Result(t, submit(t, ex, pay, 1250, executor.ID("webhook")))
		time.Sleep(5 * time.Minute)
		must.Equal(t, "payments", must.Result(t, submit(t, ex, pay, 1250, executor.ID("webhook"))), 1)
	})
}

func TestTaskID_ReusedWithAnotherInputHasAnotherKey(t *testing.T) {
	withEachQueueInBubble(t, func(t *testing.T, n *distgear.Node, cfg executor.Config) {
		a := &distgear.Action[string, string]{Name: "key", Do: func(ctx context.Context, _ string) (string, error) {
			must.Equal(t, "CurrentID", executor.CurrentID(ctx), "order")
			return distgear.IdempotencyKey(ctx), nil
		}}
		cfg.Retain = time.Second
		ex := working(t, n, cfg, a)

		var keys []string
		for _, item := range []string{"desk", "lamp", "desk"} {
			keys = append(keys, must.Result(t, submit(t, ex, a, item, executor.ID("order"))))
			time.Sleep(5 * time.Second)
		}
		if keys[0] == keys[1] || keys[0] != keys[2] {
			t.Errorf("keys of desk, lamp and desk: %q", keys)
		}
	})
}

func TestBatch_IsNeverForgottenSilently(t *testing.T) {
	withEachQueueInBubble(t, func(t *testing.T, n *distgear.Node, cfg executor.Config) {
		load := &distgear.Action[bool, bool]{Name: "load", Do: func(_ context.Context, good bool) (bool, error) {
			if !good {
				return false, errors.New("bad row")
			}
			return true, nil
		}}
		cfg.Retain = time.Second
		ex := working(t, n, cfg, load)

		_, err := ex.AwaitBatch(t.Context(), "misspelled")
		must.Fail(t, err, executor.ErrNoBatch)

		submit(t, ex, load, true, executor.Batch("good"))
		submit(t, ex, load, false, executor.Batch("bad"))
		time.Sleep(10 * time.Second)
		submit(t, ex, load, true, executor.Batch("good"))
		submit(t, ex, load, true, executor.Batch("bad"))
		time.Sleep(10 * time.Second)

		wantEnd := func(batch string, want executor.BatchEnd) {
			t.Helper()
			end, err := ex.AwaitBatch(t.Context(), batch)
			must.OK(t, err)
			must.Equal(t, "the counts of "+batch, end, want)
		}
		for range 2 {
			wantEnd("good", executor.BatchEnd{OK: 2})
			wantEnd("bad", executor.BatchEnd{OK: 1, Failed: 1})
		}

		// Once its counts were returned, only a failure keeps a batch beyond Retain.
		time.Sleep(10 * time.Second)
		_, err = ex.AwaitBatch(t.Context(), "good")
		must.Fail(t, err, executor.ErrNoBatch)
		wantEnd("bad", executor.BatchEnd{OK: 1, Failed: 1})
	})
}

func TestAsCompleted_YieldsTheErrorOfItsContext(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		ex, a := executor.New(start.Handling(), "pool"), keyOf[int]()
		late := submit(t, ex, a, 2, executor.Delay(time.Hour))
		defer late.Cancel()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var errs []error
		for f, err := range executor.AsCompleted(ctx, submit(t, ex, a, 1), late) {
			_, waitErr := f.Wait(t.Context())
			errs = append(errs, err, waitErr)
		}

		must.Equal(t, "errors", len(errs), 4)
		must.OK(t, errors.Join(errs[:2]...))
		must.Fail(t, errs[2], context.DeadlineExceeded, "1 of 2")
		must.Fail(t, errs[3], context.DeadlineExceeded)
	})
}

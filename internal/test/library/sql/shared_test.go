package sql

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
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole}) }

var (
	measure = &distgear.Event[string, int]{Name: "measure", Durable: true, On: func(_ context.Context, _ *distgear.Run, s string) (int, error) { return len(s), nil }}
	count   = &distgear.Action[string, int]{Name: "count", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}
	other   = &distgear.Action[string, int]{Name: "other", Do: count.Do}
)

// everywhere runs body with a node that handles measure: alone, with one hub, and at whole length with three.
func everywhere(t *testing.T, body func(t *testing.T, n *distgear.Node)) {
	t.Parallel()
	testcluster.WithEachNumberOfHubs(t, body, measure)
}

func work(t *testing.T, ex *executor.Executor) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = ex.Work(t.Context(), 2, count) // the tasks would not end if it failed
	}()
	t.Cleanup(func() { <-done })
}

func wantCounter(t *testing.T, c *shared.Counter, want int64) {
	t.Helper()
	if got, err := c.Load(t.Context()); got != want || err != nil {
		t.Errorf("the counter is %d, %v; want %d", got, err, want)
	}
}

func TestSharedTx_CommitsWork(t *testing.T) {
	everywhere(t, func(t *testing.T, n *distgear.Node) {
		ctx, ex, stock := t.Context(), executor.Config{Durable: true}.New(n, "jobs"), shared.NewMap[string, int](n, "stock")
		work(t, ex)

		for _, input := range []string{"desk", strings.Repeat("x", 900_000)} {
			var runs []record.RunID
			var tasks []executor.TaskID
			must.OK(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				left, _, err := stock.In(tx).Load("desk")
				if err != nil {
					return err
				}
				stock.In(tx).Store("desk", left-1)

				run, raiseErr := measure.RaiseIn(ctx, tx, input)
				task, submitErr := executor.SubmitIn(ctx, tx, ex, count, input)
				if runs, tasks = append(runs, run), append(tasks, task); len(runs) == 1 {
					must.OK(t, stock.Store(ctx, "desk", 7)) // overtakes the first attempt
				}
				return errors.Join(raiseErr, submitErr)
			}))

			if _, err := measure.Find(ctx, n, runs[0]); !errors.Is(err, distgear.ErrNoRun) {
				t.Errorf("the run of the attempt that was overtaken: %v", err)
			}
			if _, err := executor.Find[int](ctx, ex, tasks[0]); !errors.Is(err, executor.ErrNoTask) {
				t.Errorf("the task of the attempt that was overtaken: %v", err)
			}

			run, err := measure.Find(ctx, n, runs[1])
			must.OK(t, err)
			if got, err := run.Wait(ctx); got != len(input) || err != nil {
				t.Errorf("the run returned %d, %v", got, err)
			}
			task, err := executor.Find[int](ctx, ex, tasks[1])
			must.OK(t, err)
			if got, err := task.Wait(ctx); got != len(input) || err != nil {
				t.Errorf("the task returned %d, %v", got, err)
			}
		}
	})
}

func TestSharedTx_RefusedWorkChangesNothing(t *testing.T) {
	everywhere(t, func(t *testing.T, n *distgear.Node) {
		ctx, counter := t.Context(), shared.NewCounter(n, "counter")
		ex := executor.Config{Durable: true, Capacity: 3}.New(n, "jobs")
		must.OK(t, ex.Pause(ctx, ""))
		_, err := executor.Submit(ctx, ex, count, "", executor.ID("taken"))
		must.OK(t, err)
		large := strings.Repeat("x", 100_000)
		_, err = measure.Raise(ctx, n, large, distgear.ID("taken"))
		must.OK(t, err)

		raise := func(tx *shared.Tx, in, id string) error {
			_, err := measure.RaiseIn(ctx, tx, in, distgear.ID(id))
			return err
		}
		submit := func(tx *shared.Tx, a *distgear.Action[string, int], id executor.ID) error {
			_, err := executor.SubmitIn(ctx, tx, ex, a, "", id)
			return err
		}
		changedMind := errors.New("changed my mind")

		for name, c := range map[string]struct {
			f    func(tx *shared.Tx) error
			want error
		}{
			"an error":            {func(*shared.Tx) error { return changedMind }, changedMind},
			"the ID of a run":     {func(tx *shared.Tx) error { return raise(tx, "b", "taken") }, distgear.ErrConflict},
			"one run's ID twice":  {func(tx *shared.Tx) error { return raise(tx, "b", "new") }, distgear.ErrConflict},
			"the ID of a task":    {func(tx *shared.Tx) error { return submit(tx, other, "taken") }, distgear.ErrConflict},
			"one task's ID twice": {func(tx *shared.Tx) error { return submit(tx, other, "new") }, distgear.ErrConflict},
			"a task too many":     {func(tx *shared.Tx) error { return errors.Join(submit(tx, count, "2"), submit(tx, count, "3")) }, executor.ErrFull},
		} {
			err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				counter.In(tx).Add(1)
				return errors.Join(raise(tx, "a", "new"), submit(tx, count, "new"), c.f(tx))
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		}

		wantCounter(t, counter, 0)
		if _, err := measure.Find(ctx, n, "new"); !errors.Is(err, distgear.ErrNoRun) {
			t.Errorf("the run of a failed transaction: %v", err)
		}
		if s, err := ex.Stats(ctx); s.Waiting != 1 || err != nil {
			t.Errorf("%d tasks wait, %v; want 1", s.Waiting, err)
		}

		// The same work under a known ID is no conflict.
		must.OK(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			counter.In(tx).Add(1)
			return errors.Join(raise(tx, large, "taken"), submit(tx, count, "taken"))
		}))
		wantCounter(t, counter, 1)
	})
}

func TestSharedTx_RefusalThatComesAfterTheCall(t *testing.T) {
	everywhere(t, func(t *testing.T, n *distgear.Node) {
		ctx, counter := t.Context(), shared.NewCounter(n, "counter")
		ex := executor.Config{Durable: true}.New(n, "jobs")
		must.OK(t, ex.Pause(ctx, ""))

		err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			counter.In(tx).Add(1)
			_, inside := executor.SubmitIn(ctx, tx, ex, count, "", executor.ID("task"))
			_, outside := executor.Submit(ctx, ex, other, "", executor.ID("task"))
			must.OK(t, errors.Join(inside, outside))
			return nil
		})
		if !errors.Is(err, distgear.ErrConflict) {
			t.Errorf("another action has taken the ID before the commit: %v", err)
		}
		wantCounter(t, counter, 0)
	})
}

func TestSharedTx_SignalUnderTheIDOfAJoinedRaise(t *testing.T) {
	everywhere(t, func(t *testing.T, n *distgear.Node) {
		ctx, counter := t.Context(), shared.NewCounter(n, "counter")
		debounce := distgear.Debounce{Key: "page", Quiet: time.Hour}
		for _, id := range []string{"first", "joined-before"} {
			_, err := measure.Raise(ctx, n, "", debounce, distgear.ID(id))
			must.OK(t, err)
		}

		for _, id := range []string{"joined-before", "joined-now"} {
			err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				counter.In(tx).Add(1)
				_, joins := measure.RaiseIn(ctx, tx, "", debounce, distgear.ID("joined-now"))
				_, signals := measure.RaiseIn(ctx, tx, "", distgear.Signal{Name: "add"}, distgear.ID(id))
				return errors.Join(joins, signals)
			})
			if !errors.Is(err, distgear.ErrConflict) {
				t.Errorf("%s: %v", id, err)
			}
		}
		wantCounter(t, counter, 0)
	})
}

func TestSharedTx_HandlerSeesTheChanges(t *testing.T) {
	everywhere(t, func(t *testing.T, n *distgear.Node) {
		ctx, orders := t.Context(), shared.NewMap[int, bool](n, "orders")
		var missed atomic.Int32
		ship := &distgear.Event[int, bool]{Name: "ship", Durable: true, On: func(ctx context.Context, _ *distgear.Run, order int) (bool, error) {
			stored, _, err := orders.Load(ctx, order)
			if !stored {
				missed.Add(1)
			}
			return stored, err
		}}
		must.OK(t, n.Handle(ship))

		for order := range 50 {
			must.OK(t, orders.Store(ctx, order, false))
			var id record.RunID
			must.OK(t, shared.Atomically(ctx, n, func(tx *shared.Tx) (err error) {
				id, err = ship.RaiseIn(ctx, tx, order)
				orders.In(tx).Store(order, true)
				return err
			}))

			run, err := ship.Find(ctx, n, id)
			must.OK(t, err)
			_, err = run.Wait(ctx)
			must.OK(t, err)
		}
		if missed.Load() != 0 {
			t.Errorf("%d runs began before their order was stored", missed.Load())
		}
	})
}

func TestWorkInTx_Invalid(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), testcluster.Join(t, distgear.Config{})
	other := testcluster.Join(t, distgear.Config{})
	durable := executor.Config{Durable: true}

	errorOf := func(_ any, err error) error { return err }
	for want, f := range map[string]func(tx *shared.Tx) error{
		"set Durable":        func(tx *shared.Tx) error { return errorOf((&distgear.Event[int, int]{Name: "e"}).RaiseIn(ctx, tx, 1)) },
		"Delay":              func(tx *shared.Tx) error { return errorOf(measure.RaiseIn(ctx, tx, "", distgear.Delay(-1))) },
		"transaction is nil": func(*shared.Tx) error { return errorOf(measure.RaiseIn(ctx, nil, "")) },
		"set Config.Durable": func(tx *shared.Tx) error { return errorOf(executor.SubmitIn(ctx, tx, executor.New(n, "a"), count, "")) },
		"another node": func(tx *shared.Tx) error {
			return errorOf(executor.SubmitIn(ctx, tx, durable.New(other, "b"), count, ""))
		},
		"Priority": func(tx *shared.Tx) error {
			return errorOf(executor.SubmitIn(ctx, tx, durable.New(n, "b"), count, "", executor.Priority(999)))
		},
	} {
		if err := shared.Atomically(ctx, n, f); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}

package changes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// paying returns an event that pays its input, and fails when it gets the signal "fail".
func paying(s *site) *distgear.Event[price, struct{}] {
	return durable("order", func(ctx context.Context, r *distgear.Run, in price) error {
		_, err := noting[price](s, "pay").Run(ctx, r, distgear.Any(), in)
		if err == nil {
			err = testkit.ReceiveSignal(ctx, r, "fail", nil)
		}
		return errors.Join(err, errors.New("as told"))
	})
}

func TestStep_GoesToAWorkerThatFits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.join(paying(s), noting[renamed](s, "pay")) // an idle owner prefers itself

		// Releases that differ in both the name and the fields of a type look like unrelated programs.
		changed, fitting := noting[retyped](s, "pay"), noting[price](s, "pay")
		changed.SharesName, fitting.SharesName = true, true
		s.join(changed)
		s.join(fitting)
		must.Raise(t, s.hub, paying(s), price{1250, 7}, distgear.ID("a"))
		s.await("a", record.Waiting)
		s.wantEffects("pay {1250 7}")
	})
}

func TestStep_ParksUntilAWorkerFits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.join(paying(s))
		s.join(paying(s))
		s.join(noting[renamed](s, "pay"))
		must.Raise(t, s.hub, paying(s), price{1250, 7}, distgear.ID("a"))
		s.await("a", record.Parked, "no worker fits step pay", "the input of action pay", "Cents instead")

		fits := s.join(noting[price](s, "pay"))
		s.await("a", record.Waiting)

		// The same holds for its undo.
		s.deploy(fits, noting[retyped](s, "pay"))
		s.signal("a", "fail", nil)
		s.await("a", record.Parked, "no worker fits step pay")
		s.join(noting[declared](s, "pay"))
		s.await("a", record.RolledBack)
		s.wantEffects("pay {1250 7}", "undo pay {1250 7} {1250 7}")
	})
}

func TestStep_ParkedRunCanBeCancelled(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.join(paying(s), noting[renamed](s, "pay"))
		must.Raise(t, s.hub, paying(s), price{1250, 7}, distgear.ID("a"))
		s.await("a", record.Parked)
		must.OK(t, s.hub.CancelRun(t.Context(), "a"))
		s.await("a", record.Cancelled)
		s.wantEffects()
	})
}

func nested[P any](s *site) *distgear.Event[P, int] {
	return &distgear.Event[P, int]{Name: "nested", On: func(_ context.Context, _ *distgear.Run, in P) (int, error) {
		s.effect("nested", in)
		return 0, nil
	}}
}

// decoding is a handler that decodes its input itself.
type decoding[P any] struct{ *site }

func (decoding[P]) Kind() string { return "pay" }

func (d decoding[P]) Serve(_ context.Context, c *distgear.Command) ([]byte, error) {
	var in P
	if err := c.Decode(&in); err != nil {
		return nil, fmt.Errorf("pay: %w", err)
	}
	d.effect("pay", in)
	return nil, nil
}

func TestStep_OfAnEventOrAnotherHandler(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		order := durable("order", func(ctx context.Context, r *distgear.Run, in price) (err error) {
			if _, err = nested[price](s).Run(ctx, r, distgear.Any(), in); err == nil {
				_, err = noting[price](s, "pay").Run(ctx, r, distgear.Any(), in)
			}
			return err
		})
		s.join(order, nested[renamed](s), decoding[renamed]{s})
		must.Raise(t, s.hub, order, price{1250, 7}, distgear.ID("a"))
		s.await("a", record.Parked, "the input of event nested")
		s.join(nested[declared](s))
		s.await("a", record.Parked, "the input of pay")
		s.join(decoding[declared]{s})
		s.await("a", record.OK)
		s.wantEffects("nested {1250 7}", "pay {1250 7}")
	})
}

// resuming returns an action that reports a progress and snoozes, and then has that progress as its effect.
func resuming[P any](s *site, progress P) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Name: "copy", Idempotent: true, Do: func(ctx context.Context, _ int) (int, error) {
		var last P
		found, err := distgear.LastProgress(ctx, &last)
		if err != nil || found {
			if found {
				s.effect("resume", last)
			}
			return 0, err
		}
		return 0, errors.Join(distgear.Progress(ctx, progress), distgear.Snooze(20*time.Second))
	}}
}

func TestStep_Progress(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		job := durable("job", func(ctx context.Context, r *distgear.Run, in int) error {
			_, err := resuming(s, 0).Run(ctx, r, distgear.Any(), in)
			return err
		})
		s.join(job)
		old := s.join(resuming(s, price{1250, 7}))
		must.Raise(t, s.hub, job, 0, distgear.ID("a"))
		s.await("a", record.Waiting)

		s.deploy(old, resuming(s, renamed{}))
		s.await("a", record.Parked, "the last progress", "Cents instead")
		s.join(resuming(s, declared{}))
		s.await("a", record.OK)
		s.wantEffects("resume {1250 7}")
	})
}

func (s *site) awaitTask(id executor.TaskID, state string) (task executor.TaskInfo) {
	s.t.Helper()
	testkit.Eventually(s.t, "the task is "+state, func() bool {
		task, _ = executor.Operate(s.hub).Task(s.t.Context(), "jobs", id)
		return task.State == state
	})
	return task
}

func TestTask_ParksUntilAWorkerFits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		ctx, ops := t.Context(), executor.Operate(s.hub)
		s.work(2, noting[renamed](s, "pay"))
		f, err := executor.Submit(ctx, jobsOf(s.hub), noting[price](s, "pay"), price{1250, 7}, executor.ID("a"))
		must.OK(t, err)
		_, err = f.Wait(ctx)
		must.Fail(t, err, executor.ErrParked, "changes.renamed", "Cents instead", `distgear:"was=Amount"`)

		// Workers of the same program are not asked again, unless an operator wants that.
		s.work(2, noting[renamed](s, "pay"))
		task := s.awaitTask("a", "parked")
		if len(task.History) != 1 || task.Attempts != 0 || task.Labels != nil {
			t.Fatalf("the task: %+v", task)
		}
		must.OK(t, ops.Retry(ctx, "jobs", "a"))
		must.Equal(t, "refusals", len(s.awaitTask("a", "parked").History), 2)

		// A task that an operator has parked stays so.
		_, err = executor.Submit(ctx, jobsOf(s.hub), noting[price](s, "pay"), price{1, 1}, executor.ID("b"))
		must.OK(t, err)
		s.awaitTask("b", "parked")
		must.OK(t, ops.Park(ctx, "jobs", "b", "fraud"))

		s.work(2, noting[declared](s, "pay"))
		s.awaitTask("a", "ok")
		s.awaitTask("b", "parked")
		s.wantEffects("pay {1250 7}")
	})
}

// During a rolling deploy each worker gets tasks of both versions, and the one that fits is often busy.
func TestTask_GoesToAWorkerThatFits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		before := &distgear.Action[price, int]{Name: "pay", Do: func(_ context.Context, in price) (int, error) {
			testkit.Elapse(time.Second)
			return in.Amount, nil
		}}
		after := &distgear.Action[renamed, int]{Name: "pay", Idempotent: true, Do: func(_ context.Context, in renamed) (int, error) { return in.Cents, nil }}
		s.work(1, before)
		s.work(4, after)
		s.work(4, after)

		var futures []*executor.Future[int]
		for i := 1; i <= 40; i += 2 {
			a, err := executor.Submit(t.Context(), jobsOf(s.hub), before, price{Amount: i})
			must.OK(t, err)
			b, err := executor.Submit(t.Context(), jobsOf(s.hub), after, renamed{Cents: i + 1})
			must.OK(t, err)
			futures = append(futures, a, b)
		}
		for i, f := range futures {
			must.Equal(t, "the result", must.Result(t, f), i+1)
		}
	})
}

func TestTask_KeepsItsPlaceInItsKey(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		cfg := executor.Config{Durable: true, KeyConcurrency: 1}
		work := func(action distgear.Handler) {
			go cfg.New(s.join(), "jobs").Work(context.Background(), 2, action) //nolint:errcheck // it ends with the node
		}
		work(noting[renamed](s, "pay"))

		jobs := cfg.New(s.hub, "jobs")
		_, err := executor.Submit(t.Context(), jobs, noting[price](s, "pay"), price{Amount: 1}, executor.ID("a"), executor.Key("k"))
		must.OK(t, err)
		second, err := executor.Submit(t.Context(), jobs, noting[renamed](s, "pay"), renamed{Cents: 2}, executor.Key("k"))
		must.OK(t, err)
		s.awaitTask("a", "parked")

		work(noting[declared](s, "pay"))
		must.Result(t, second)
		s.wantEffects("pay {1 0}", "pay {2 0}")
	})
}

func TestTask_CallersInputAndChangedResult(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.work(1, noting[price](s, "pay"))
		ctx, ops := t.Context(), executor.Operate(s.hub)

		_, err := ops.Submit(ctx, "jobs", executor.Named{Action: "pay", Options: []executor.TaskOption{executor.ID("a")}, Input: []byte(`{"Amount":1,"trace":"x"}`)}, true)
		must.OK(t, err)
		s.awaitTask("a", "ok")
		_, err = ops.Submit(ctx, "jobs", executor.Named{Action: "pay", Options: []executor.TaskOption{executor.ID("b")}, Input: []byte(`{"Amount":"x"}`)}, true)
		must.OK(t, err)
		if task := s.awaitTask("b", "failed"); !strings.Contains(task.Error, "input of action pay") {
			t.Errorf("the error: %s", task.Error)
		}

		f, err := executor.Find[renamed](ctx, jobsOf(s.hub), "a")
		must.OK(t, err)
		_, err = f.Wait(ctx)
		must.Fail(t, err, distgear.ErrInvalid, "Cents instead")
	})
}

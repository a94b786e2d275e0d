package compat

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// loading returns an action that is tried for decades. Without ready it reports the row 42 and fails. With ready
// it fails once more, which only its stored Backoff allows, and then returns the row from which it would go on.
func loading(name string, ready bool) *distgear.Action[int, int] {
	failed := false
	a := &distgear.Action[int, int]{Name: "load-" + name, Idempotent: true, Do: func(ctx context.Context, _ int) (row int, err error) {
		if !ready || !failed {
			if failed = true; !ready {
				err = distgear.Progress(ctx, 42)
			}
			return 0, errors.Join(err, errors.New("the database is down"))
		}
		_, err = distgear.LastProgress(ctx, &row)
		return row, err
	}}
	if !ready {
		a.Backoff = distgear.Backoff{First: 200 * time.Millisecond, Growth: 1, Total: 50 * 365 * 24 * time.Hour}
	}
	return a
}

func loadingEvent(a *distgear.Action[int, int]) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: "run-" + a.Name, Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		s := a.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return s.Result()
	}}
}

// fillLong leaves a run and a task that have a Backoff, have reported progress, and wait for their next attempts.
func fillLong(t *testing.T, n *distgear.Node, name string) {
	ctx, ex := t.Context(), executor.Config{Durable: true}.New(n, "long-"+name)
	step, task := loading(name, false), loading(name, false)
	go ex.Work(context.Background(), 1, task) //nolint:errcheck // it ends with the node

	event := loadingEvent(step)
	handleErr := n.Handle(step, event)
	run, raiseErr := event.Raise(ctx, n, 0, distgear.ID("long-"+name))
	_, err := executor.Submit(ctx, ex, task, 0, executor.ID("load"), keptLong)
	if err := errors.Join(handleErr, raiseErr, err); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "both have failed twice", func() bool {
		rec, err := n.FindRun(ctx, run.ID())
		info, taskErr := executor.Operate(n).Task(ctx, "long-"+name, "load")
		return err == nil && taskErr == nil && len(rec.Plans) > 0 && rec.Plans[0].Steps[0].Attempt > 2 && info.Attempts > 1
	})
}

func checkLong(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	ex, step := executor.Config{Durable: true}.New(n, "long-"+name), loading(name, true)
	go ex.Work(ctx, 1, loading(name, true)) //nolint:errcheck // it ends with ctx

	event := loadingEvent(step)
	handleErr := n.Handle(step, event)
	run, findErr := event.Find(ctx, n, record.RunID("long-"+name))
	task, err := executor.Find[int](ctx, ex, "load")
	if err := errors.Join(handleErr, findErr, err); err != nil {
		t.Fatal(err)
	}

	if row, err := run.Wait(ctx); row != 42 || err != nil {
		t.Errorf("the step went on from row %d: %v", row, err)
	}
	if row, err := task.Wait(ctx); row != 42 || err != nil {
		t.Errorf("the task went on from row %d: %v", row, err)
	}
}

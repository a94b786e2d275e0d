package situations

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// inEachRole runs an action as each kind of step, call and task. setUp returns the action and the check of its end.
func inEachRole(t *testing.T, setUp func(t *testing.T) (*distgear.Action[string, string], func(took time.Duration, err error))) {
	t.Helper()
	type action = *distgear.Action[string, string]
	type role func(t *testing.T, n *distgear.Node, a action) error

	step := func(durable bool) role {
		return func(t *testing.T, n *distgear.Node, a action) error {
			e := &distgear.Event[string, string]{Name: "caller", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				return a.Run(ctx, r, distgear.Any(), in)
			}}
			must.OK(t, n.Handle(e))
			_, err := must.Raise(t, n, e, "x").Wait(t.Context())
			return err
		}
	}
	task := func(durable bool) role {
		return func(t *testing.T, n *distgear.Node, a action) error {
			f, err := executor.Submit(t.Context(), executor.Config{Durable: durable}.New(n, "jobs"), a, "x")
			must.OK(t, err)
			_, err = f.Wait(t.Context())
			return err
		}
	}
	call := func(t *testing.T, n *distgear.Node, a action) error {
		_, err := a.Call(t.Context(), n, distgear.Any(), "x")
		return err
	}

	for name, run := range map[string]role{"step": step(false), "durable step": step(true), "task": task(false), "durable task": task(true), "call": call} {
		t.Run(name, func(t *testing.T) {
			a, checkEnd := setUp(t)
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				began := time.Now()
				err := run(t, n, a)
				checkEnd(time.Since(began), err)
			}, a)
		})
	}
}

// There are enough snoozes for the journal of a durable run to be folded.
func TestSnooze_UsesNoAttempt(t *testing.T) {
	const snoozes = 150
	inEachRole(t, func(t *testing.T) (*distgear.Action[string, string], func(time.Duration, error)) {
		var attempts atomic.Int32
		a := &distgear.Action[string, string]{Name: "poll", Retries: 2, Do: func(context.Context, string) (string, error) {
			if n := attempts.Add(1); n == 1 || n > 1+snoozes {
				return "", distgear.RetryAfter(errGivenUp, time.Second)
			}
			return "", distgear.Snooze(time.Hour)
		}}

		return a, func(took time.Duration, err error) {
			if !errors.Is(err, errGivenUp) || attempts.Load() != snoozes+3 || took.Round(time.Hour) != snoozes*time.Hour {
				t.Errorf("after %d attempts and %v: %v", attempts.Load(), took, err)
			}
		}
	})
}

func TestSnooze_EndsWithTotal(t *testing.T) {
	inEachRole(t, func(t *testing.T) (*distgear.Action[string, string], func(time.Duration, error)) {
		a := &distgear.Action[string, string]{Name: "poll", Backoff: distgear.Backoff{Total: 150 * time.Minute}, Do: func(context.Context, string) (string, error) {
			return "", distgear.Snooze(time.Hour)
		}}

		return a, func(took time.Duration, err error) {
			if distgear.OutcomeOf(err) != distgear.FailedClean || took.Round(time.Minute) != 2*time.Hour {
				t.Errorf("after %v: %v", took, err)
			}
		}
	})
}

// An action that returns the error of a call that has snoozed does not snooze itself.
func TestSnooze_IsNotPassedOn(t *testing.T) {
	var node *distgear.Node
	inner := &distgear.Action[string, string]{Name: "inner", Backoff: distgear.Backoff{Total: time.Second}, Do: func(context.Context, string) (string, error) {
		return "", distgear.Snooze(time.Hour)
	}}
	attempts := 0
	outer := &distgear.Action[string, string]{Name: "outer", Do: func(ctx context.Context, in string) (string, error) {
		if attempts++; attempts > 1 {
			return in, nil
		}
		_, err := inner.Call(ctx, node, distgear.Any(), in)
		return "", distgear.RetryAfter(err, time.Minute)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		node = n
		if _, err := outer.Call(t.Context(), n, distgear.Any(), "x"); err == nil {
			t.Error("the action was run again")
		}
	}, inner, outer)
}

// The rollback is suspended while its undo pauses, so the end of the snoozing step is replayed too.
func TestSnooze_DoesNotHoldUpARollback(t *testing.T) {
	for name, durable := range map[string]bool{"plain": false, "durable": true} {
		t.Run(name, func(t *testing.T) {
			var polls, undos atomic.Int32
			poll := &distgear.Action[string, string]{Name: "poll", Do: func(context.Context, string) (string, error) {
				polls.Add(1)
				return "", distgear.Snooze(24 * time.Hour)
			}}
			failing := &distgear.Action[string, string]{
				Name: "failing", Retries: 1, Idempotent: true, Backoff: distgear.Backoff{First: time.Minute},
				Do: func(context.Context, string) (string, error) { return "", errGivenUp },
				Undo: func(context.Context, distgear.Did[string, string]) error {
					if undos.Add(1) == 1 {
						return errGivenUp
					}
					return nil
				},
			}
			e := &distgear.Event[string, string]{Name: "caller", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				p := distgear.Plan{Rollback: true}
				poll.Step(&p, distgear.Any(), in)
				failing.Step(&p, distgear.Any(), in)
				return in, r.Do(ctx, &p)
			}}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "x")
				time.Sleep(time.Hour)
				wantState(t, n, f.ID(), record.RolledBack)
				time.Sleep(48 * time.Hour)
				if polls.Load() != 1 || undos.Load() != 2 {
					t.Errorf("there were %d polls and %d undos", polls.Load(), undos.Load())
				}
			}, poll, failing, e)
		})
	}
}

// afterPivot returns a durable event that runs a pivot, and then the actions one after the other.
func afterPivot(pivot *distgear.Action[string, string], actions ...*distgear.Action[string, string]) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "caller", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Rollback: true}
		last := pivot.Step(&p, distgear.Any(), in).Pivot()
		for _, a := range actions {
			last = a.Step(&p, distgear.Any(), in, last)
		}
		return in, r.Do(ctx, &p)
	}}
}

// foldedSnoozes is enough snoozes for the journal of a durable run to be folded.
const foldedSnoozes = 150

func TestSnooze_IsNoFailureAfterThePivot(t *testing.T) {
	var w world
	var attempts atomic.Int32
	pivot := w.action("pivot")
	poll := &distgear.Action[string, string]{Name: "poll", Do: func(_ context.Context, in string) (string, error) {
		switch attempts.Add(1) {
		case foldedSnoozes + 1:
			return "", errGivenUp
		case foldedSnoozes + 3:
			return in, nil
		}
		return "", distgear.Snooze(time.Hour)
	}}
	e := afterPivot(pivot, poll)

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(foldedSnoozes*time.Hour + 30*time.Minute)
		rec, err := n.FindRun(t.Context(), f.ID())
		must.OK(t, err)
		if rec.State == record.Stuck || attempts.Load() != foldedSnoozes+2 {
			t.Errorf("the run is %s after %d attempts", rec.State, attempts.Load())
		}
		wantResult(t, f, "x")
	}, pivot, poll, e)
}

// The replay of the folded journal must find the step stuck, or it would refuse the operator's decision.
func TestSnooze_OfAStuckStepKeepsTheDecision(t *testing.T) {
	var w world
	var attempts, polls atomic.Int32
	pivot := w.action("pivot")
	stuck := &distgear.Action[string, string]{Name: "stuck", Do: func(context.Context, string) (string, error) {
		if attempts.Add(1) <= 8 {
			return "", errGivenUp
		}
		return "", distgear.Snooze(time.Hour)
	}}
	poll := &distgear.Action[string, string]{Name: "poll", Do: func(_ context.Context, in string) (string, error) {
		if polls.Add(1) <= foldedSnoozes {
			return "", distgear.Snooze(time.Hour)
		}
		return in, nil
	}}
	e := afterPivot(pivot, stuck, poll)

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(5 * time.Minute)
		must.OK(t, n.ResolveUndo(t.Context(), f.ID(), "stuck", record.MarkDone, "by hand"))
		time.Sleep(time.Minute)
		before := attempts.Load()

		time.Sleep((foldedSnoozes + 1) * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		if again := attempts.Load() - before; again != 0 {
			t.Errorf("the step was tried %d times after the decision", again)
		}
	}, pivot, stuck, poll, e)
}

package situations

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// This file has the rollback of a run whose handler goes another way when it is called again.

// While an undo is stuck, a deploy mends the fault for which the handler has failed. What follows in the handler would
// build on steps that are undone, or would hold up the rollback.
func TestRollback_BeginsNothingNew(t *testing.T) {
	var w world
	a, b, ship := w.action("a"), w.action("b"), w.action("ship")
	a.Undo = func(context.Context, distgear.Did[string, string]) error {
		return distgear.Permanent(errors.New("refused"))
	}
	ship.Undo = nil
	note := noting(&w)

	for name, next := range map[string]func(context.Context, *distgear.Run) error{
		"step": func(ctx context.Context, r *distgear.Run) error {
			_, err := ship.Run(ctx, r, distgear.Any(), "x")
			return err
		},
		"raise": func(ctx context.Context, r *distgear.Run) error {
			_, err := note.RaiseFrom(ctx, r, "x")
			return err
		},
		"sleep":  func(ctx context.Context, r *distgear.Run) error { return r.Sleep(ctx, 1000*time.Hour) },
		"signal": func(ctx context.Context, r *distgear.Run) error { return testkit.ReceiveSignal(ctx, r, "paid", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			w.effects = nil
			e := &redeployed{Event: saga(giveUp, a, b), next: saga(func() error { return nil }, a, b)}
			first := e.next.On
			e.next.On = func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				if _, err := first(ctx, r, in); err != nil {
					return "", err
				}
				return in, next(ctx, r)
			}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e.Event, "x", distgear.ID(name))
				time.Sleep(24 * time.Hour)
				e.deployed.Store(true)
				must.OK(t, n.ResolveUndo(t.Context(), f.ID(), "a", record.Skip, "it can stay"))
				time.Sleep(time.Hour)
				if rec, err := n.FindRun(t.Context(), f.ID()); err != nil || !strings.Contains(rec.Error, "rollback of the run had begun") {
					t.Errorf("the run is %s: %s, %v", rec.State, rec.Error, err)
					must.OK(t, n.TerminateRun(t.Context(), f.ID(), "the test has failed"))
				}
				w.want(t, "a x", "b x", "undo b x")
			}, a, b, ship, note, e)
		})
	}
}

// A deploy adds a call during the rollback, and a loop over a map then comes to its failing turn first.
func TestRollback_EndsAlthoughALoopFailsEarlierAfterADeploy(t *testing.T) {
	var w world
	a, b, fail := w.action("a"), w.action("b"), w.action("fail")
	a.Undo = func(context.Context, distgear.Did[string, string]) error {
		return distgear.Permanent(errors.New("refused"))
	}
	fail.Do = func(context.Context, string) (string, error) { return "", distgear.Clean(errGivenUp) }

	e := &redeployed{Event: saga(giveUp), next: saga(giveUp)}
	e.On = func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		for _, step := range []*distgear.Action[string, string]{a, b} {
			if _, err := step.Run(ctx, r, distgear.Any(), in); err != nil {
				return "", err
			}
		}
		return fail.Run(ctx, r, distgear.Any(), in)
	}
	e.next.On = func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := a.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		r.Now()
		return fail.Run(ctx, r, distgear.Any(), in)
	}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e.Event, "x")
		time.Sleep(24 * time.Hour)
		e.deployed.Store(true)
		must.OK(t, n.ResolveUndo(t.Context(), f.ID(), "a", record.Skip, "it can stay"))
		time.Sleep(time.Hour)
		wantState(t, n, f.ID(), record.Failed)
		w.want(t, "a x", "b x", "undo b x")
	}, a, b, fail, e)
}

// A handler that looks at its context returns before its plans when it is called for the cancellation.
func TestRollback_StopsAtAPivotThatTheHandlerSkips(t *testing.T) {
	var w world
	a, b, c := w.action("a"), w.action("b"), w.action("c")
	e := &distgear.Event[string, string]{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		for _, action := range []*distgear.Action[string, string]{a, b, c} {
			p := distgear.Plan{Rollback: true}
			if step := action.Step(&p, distgear.Any(), in); action == b {
				step.Pivot()
			}
			if err := ctx.Err(); err != nil {
				return "", err
			}
			if err := r.Do(ctx, &p); err != nil {
				return "", err
			}
		}
		return in, testkit.ReceiveSignal(ctx, r, "done", nil)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(time.Hour)
		must.OK(t, n.CancelRun(t.Context(), f.ID()))
		<-f.Done()
		w.want(t, "a x", "b x", "c x", "undo c x")
	}, a, b, c, e)
}

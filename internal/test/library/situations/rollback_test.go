package situations

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// This file has the rules of what the situations rely on: Event.Rollback, Event.Run and ErrSuspended.

var errGivenUp = errors.New("given up")

// saga returns an event that runs the actions with a sleep after each, and then returns the error of end.
func saga(end func() error, actions ...*distgear.Action[string, string]) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "saga", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		for _, a := range actions {
			if _, err := a.Run(ctx, r, distgear.Any(), in); err != nil {
				return "", err
			}
			if err := r.Sleep(ctx, time.Hour); err != nil {
				return "", err
			}
		}
		return in, end()
	}}
}

func giveUp() error { return errGivenUp }

func wantState(t *testing.T, n *distgear.Node, id distgear.RunID, want record.RunState) {
	t.Helper()
	if rec, err := n.FindRun(t.Context(), id); err != nil || rec.State != want {
		t.Fatalf("the run is %s (%s, %v), want %s", rec.State, rec.Error, err, want)
	}
}

func TestRollback_SurvivesDeaths(t *testing.T) {
	crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
		var w world
		a, b := w.action("a"), w.action("b")
		return crash.Case[string, string]{Event: saga(giveUp, a, b), Input: "x", Steps: []distgear.Handler{a, b}, Check: func(end crash.End[string]) {
			if !errors.Is(end.Err, errGivenUp) || end.Run.State != record.RolledBack {
				t.Errorf("the run is %s: %v", end.Run.State, end.Err)
			}
			w.want(t, "a x", "b x", "undo b x", "undo a x")
		}}
	})
}

func TestRollback_AfterTimeoutAndOnlyIfAsked(t *testing.T) {
	for rollback, effects := range map[bool][]string{true: {"a x", "undo a x"}, false: {"a x"}} {
		var w world
		a := w.action("a")
		e := saga(giveUp, a)
		e.Timeout, e.Rollback, e.KeepEffects = time.Minute, rollback, !rollback

		inBubble(t, func(t *testing.T, n *distgear.Node) {
			if _, err := must.Raise(t, n, e, "x").Wait(t.Context()); !errors.Is(err, distgear.ErrTimeout) {
				t.Errorf("the run ended with %v", err)
			}
			w.want(t, effects...)
		}, a, e)
	}
}

func TestRollback_UndoesChildrenAndStopsAtAPivot(t *testing.T) {
	var w world
	a, b, c := w.action("a"), w.action("b"), w.action("c")
	child := saga(func() error { return nil }, c)
	parent := &distgear.Event[string, string]{Name: "parent", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := a.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		p := distgear.Plan{Rollback: true}
		b.Step(&p, distgear.Any(), in).Pivot()
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		if _, err := child.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		return "", errGivenUp
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, parent, "x")
		<-f.Done()
		wantState(t, n, f.ID(), record.Failed)
		w.want(t, "a x", "b x", "c x", "undo c x")
	}, a, b, c, child, parent)
}

// A retry does again what was undone, also around a step that has no undo.
func TestRollback_Retry(t *testing.T) {
	var w world
	a, b, c := w.action("a"), w.action("b"), w.action("c")
	b.Undo = nil
	end := errGivenUp
	e := saga(func() error { return end }, a, b, c)

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		<-f.Done()

		end = nil
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		f, err := e.Find(t.Context(), n, f.ID())
		must.OK(t, err)
		wantResult(t, f, "x")
		w.want(t, "a x", "b x", "c x", "undo c x", "undo a x", "a x", "c x")
	}, a, b, c, e)
}

// While an undo is stuck, the handler changes so that it succeeds. Its steps are half undone, so the run must not.
func TestRollback_GoesOnOnceBegun(t *testing.T) {
	var w world
	a, b := w.action("a"), w.action("b")
	b.Undo = func(context.Context, distgear.Did[string, string]) error {
		return distgear.Permanent(errors.New("refused"))
	}
	handled := 0
	e := saga(func() error {
		if handled++; handled == 1 {
			return errGivenUp
		}
		return nil
	}, a, b)

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(24 * time.Hour)
		wantState(t, n, f.ID(), record.Stuck)
		w.want(t, "a x", "b x")

		must.OK(t, n.ResolveUndo(t.Context(), f.ID(), "b", record.Skip, "it can stay"))
		if _, err := f.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "rollback of the run had begun") {
			t.Errorf("the run ended with %v", err)
		}
		w.want(t, "a x", "b x", "undo a x")
	}, a, b, e)
}

// While an undo is stuck, a deploy brings back a program whose event has no Rollback.
func TestRollback_GoesOnWithoutTheField(t *testing.T) {
	var w world
	a, b := w.action("a"), w.action("b")
	b.Undo = func(context.Context, distgear.Did[string, string]) error {
		return distgear.Permanent(errors.New("refused"))
	}
	e := &redeployed{Event: saga(giveUp, a, b), next: saga(func() error { return nil }, a, b)}
	e.next.Rollback = false

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e.Event, "x")
		time.Sleep(24 * time.Hour)
		wantState(t, n, f.ID(), record.Stuck)

		e.deployed.Store(true)
		must.OK(t, n.ResolveUndo(t.Context(), f.ID(), "b", record.Skip, "it can stay"))
		if _, err := f.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "rollback of the run had begun") {
			t.Errorf("the run ended with %v", err)
		}
		w.want(t, "a x", "b x", "undo a x")
	}, a, b, e)
}

// redeployed is an event whose handler a deploy replaces with that of another event.
type redeployed struct {
	*distgear.Event[string, string]

	next     *distgear.Event[string, string]
	deployed atomic.Bool
}

func (e *redeployed) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	if e.deployed.Load() {
		return e.next.Serve(ctx, c)
	}
	return e.Event.Serve(ctx, c)
}

func TestRollback_NeedsDurable(t *testing.T) {
	e := saga(giveUp)
	e.Durable = false
	if err := geartest.Alone(t, geartest.Nodes{}).Here().Handle(e); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "Rollback") {
		t.Errorf("Handle returned %v", err)
	}
}

func TestSuspensionCanBeToldFromFailure(t *testing.T) {
	a := new(world).action("a")
	child := saga(giveUp, a)
	var errs []error
	parent := &distgear.Event[string, string]{Name: "parent", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		out, err := child.Run(ctx, r, distgear.Any(), in)
		errs = append(errs, err)
		return out, err
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		<-must.Raise(t, n, parent, "x").Done()
		if len(errs) < 2 {
			t.Fatalf("the parent was not suspended: %v", errs)
		}
		for i, err := range errs {
			last := i == len(errs)-1
			if !errors.As(err, new(*distgear.PlanError)) || errors.Is(err, distgear.ErrSuspended) == last {
				t.Errorf("call %d got %T: %v", i, err, err)
			}
		}
	}, a, child, parent)
}

// A plan that a goroutine still runs when the handler fails is undone too.
func TestRollback_UndoesAPlanThatOutlivesTheHandler(t *testing.T) {
	var w world
	a := w.action("a")
	apply := a.Do
	a.Do = func(ctx context.Context, in string) (string, error) {
		_ = work(ctx, 10*time.Second)
		return apply(ctx, in)
	}
	e := &distgear.Event[string, string]{Name: "hasty", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		go a.Run(ctx, r, distgear.Any(), in) //nolint:errcheck // the handler does not wait for it
		_ = work(ctx, time.Second)
		return "", errGivenUp
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		<-must.Raise(t, n, e, "x").Done()
		w.want(t, "a x", "undo a x")
	}, a, e)
}

// The payment may have been made, and the program has not declared that it needs no undo.
func TestSingleStepWithoutUndoIsNotRolledBack(t *testing.T) {
	pay := &distgear.Action[string, string]{Name: "pay", Do: func(context.Context, string) (string, error) { return "", errGivenUp }}
	for _, durable := range []bool{false, true} {
		e := &distgear.Event[string, string]{Name: "order", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			return pay.Run(ctx, r, distgear.Any(), in)
		}}

		inBubble(t, func(t *testing.T, n *distgear.Node) {
			f := must.Raise(t, n, e, "x")
			if _, err := f.Wait(t.Context()); distgear.OutcomeOf(err) != distgear.FailedDirty || strings.Contains(err.Error(), "rolled back") {
				t.Errorf("the outcome is %v: %v", distgear.OutcomeOf(err), err)
			}
			wantState(t, n, f.ID(), record.Failed)
		}, pay, e)
	}
}

// In 0.3.0 each error of a valid plan was a PlanError. A handler may rely on that, also when its run is suspended.
func TestHandlerThatExpectsAPlanErrorGoesOn(t *testing.T) {
	a := new(world).action("a")
	child := saga(func() error { return nil }, a)
	parent := &distgear.Event[string, string]{Name: "parent", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		for range 5 {
			var p distgear.Plan
			child.Step(&p, distgear.Any(), in)
			if err := r.Do(ctx, &p); err != nil {
				failed, ok := err.(*distgear.PlanError) //nolint:errorlint // as such a handler does
				if !ok {
					t.Errorf("Do returned a %T: %v", err, err)
				}
				return "", failed.Err
			}
		}
		return in, nil
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) { wantResult(t, must.Raise(t, n, parent, "x"), "x") }, a, child, parent)
}

package situations

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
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
			check(t, n.Handle(e))
			_, err := raise(t, n, e, "x").Wait(t.Context())
			return err
		}
	}
	task := func(durable bool) role {
		return func(t *testing.T, n *distgear.Node, a action) error {
			f, err := executor.Submit(t.Context(), executor.Config{Durable: durable}.New(n, "jobs"), a, "x")
			check(t, err)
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

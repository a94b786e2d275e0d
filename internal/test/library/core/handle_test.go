package core_test

import (
	"context"
	"errors"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// All attempts of a step's Do and its Undo have one step key. A plain call has none.
func TestStepKeyOf(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, w *world) {
		for _, step := range []string{"a", "do"} { // only one suffix is cut off
			w.do(step, func(ctx context.Context, _ distgear.NodeName) (string, error) {
				key := distgear.StepIdempotencyKey(ctx)
				w.log("Do has " + testkit.Unmarked(key))
				if step == "do" {
					return "", errBoom
				}
				return key, nil
			})
			w.undo(step, func(ctx context.Context, _ distgear.Did[string, string]) error {
				w.log("Undo has " + testkit.Unmarked(distgear.StepIdempotencyKey(ctx)))
				return nil
			})
		}

		twice := w.with(func(a *action) { a.Idempotent, a.Retries = true, 1 })
		f := w.raise(func(ctx context.Context, r *distgear.Run) (string, error) {
			p := plan{Name: "p", Rollback: true}
			a := w.op.Step(&p, w.on(1), "a").Named("a")
			twice.Step(&p, w.on(2), "do", a).Named("do")
			return "", r.Do(ctx, &p)
		}, distgear.ID("run"))
		if _, err := w.wait(f); !errors.Is(err, errBoom) || f.ID() != distgear.RunID("run") {
			t.Fatalf("run %s: %v", f.ID(), err)
		}

		for line, want := range map[string]int{
			"Do has run/p/a": 1, "Undo has run/p/a": 1,
			"Do has run/p/do": 2, "Undo has run/p/do": 1,
		} {
			if got := w.count(line); got != want {
				t.Errorf("%q %d times, want %d; journal: %q", line, got, want, w.journal())
			}
		}

		if key, err := w.op.Call(t.Context(), w.Here(), w.on(1), "a"); key != "" || err != nil {
			t.Errorf("a plain call has the key %q, %v", key, err)
		}
		if key := distgear.StepIdempotencyKey(t.Context()); key != "" {
			t.Errorf("outside of a handler the key is %q", key)
		}
	})
}

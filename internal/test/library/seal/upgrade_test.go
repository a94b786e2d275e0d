package seal_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// These tests have keys in a cluster that is introducing them.

// parentOf returns a durable event whose only step is a child.
func parentOf(inner *event, on distgear.Target) *event {
	return &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		return inner.Run(ctx, r, on, in)
	}}
}

// waiter returns an event that ends with the signal "go", and then fails if its input says so.
func waiter() *event {
	return &event{Name: "inner", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
			return "", err
		}
		if in == "fail" {
			return "", errors.New("the child's own error")
		}
		return "hello " + in, nil
	}}
}

// outcome returns the result or the error of a future, and does not wait for ever.
func outcome(t *testing.T, f *distgear.Future[string]) string {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	out, err := f.Wait(ctx)
	if err != nil {
		return fmt.Sprint("error: ", err)
	}
	return out
}

func TestSeal_ChildIsSealedBehindANodeWithoutTheKey(t *testing.T) {
	for in, want := range map[string]string{"ann": "hello ann", "fail": "the child's own error"} {
		t.Run(in, func(t *testing.T) {
			inBed(t, false, func(t *testing.T, b *bed) {
				inner := waiter()
				parent := parentOf(inner, distgear.On("between"))
				b.join("between", "", inner)
				path, replace := keyFile(t, "none", oldKey)
				owner := b.join("owner", path, parent, inner)
				f := raise(t, owner, parent, "r", in)
				settle()

				replace(oldKey)
				reseal(t, owner)
				must.OK(t, owner.TellRun(t.Context(), "r/1/inner/do", distgear.Signal{Name: "go"}))
				wantIn(t, "outcome", outcome(t, f), want)
			})
		})
	}
}

func TestSeal_UndoLeavesANodeWithoutTheKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		undone := make(chan string, 2) // one for each worker
		reserveAt := func(node string) *action {
			return &action{
				Name: "reserve", Do: func(context.Context, string) (string, error) { return node, nil },
				Undo: func(_ context.Context, d distgear.Did[string, string]) error {
					undone <- "done at " + d.Out + ", undone at " + node
					return nil
				},
			}
		}
		order := &event{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			if _, err := reserveAt("").Run(ctx, r, distgear.Any(), in); err != nil {
				return "", err
			}
			return "", testkit.ReceiveSignal(ctx, r, "never", nil)
		}}

		b.join("without", "", reserveAt("without"))
		path, replace := keyFile(t, "none", oldKey)
		owner := b.join("owner", path, order)
		raise(t, owner, order, "r", "desk")
		settle()

		replace(oldKey)
		b.join("with", oldKey, reserveAt("with"))
		must.OK(t, owner.CancelRun(t.Context(), "r"))
		must.Equal(t, "undo", testkit.Receive(t, "the undo", undone), "done at without, undone at with")
	})
}

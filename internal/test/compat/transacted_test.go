package compat

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/shared"
)

func doubling(name string) (*distgear.Event[int, int], *distgear.Action[int, int]) {
	double := func(_ context.Context, v int) (int, error) { return 2 * v, nil }
	on := func(ctx context.Context, _ *distgear.Run, v int) (int, error) { return double(ctx, v) }
	return &distgear.Event[int, int]{Name: name, Durable: true, On: on}, &distgear.Action[int, int]{Name: "double", Do: double}
}

// fillTransacted leaves a run and a task that one transaction has submitted, and a transaction that was refused.
func fillTransacted(t *testing.T, n *distgear.Node, name string) {
	ctx, ex := t.Context(), executor.Config{Durable: true}.New(n, name)
	event, action := doubling(name)

	for input, want := range []error{nil, distgear.ErrConflict} {
		err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			shared.NewCounter(n, name+" count").In(tx).Add(1)
			_, raised := event.RaiseIn(ctx, tx, 21+input, distgear.ID(name))
			_, submitted := executor.SubmitIn(ctx, tx, ex, action, 4, executor.ID(name), executor.Delay(50*365*24*time.Hour))
			return errors.Join(raised, submitted)
		})
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}

func checkTransacted(t *testing.T, n *distgear.Node, name string) {
	ctx := t.Context()
	if count, err := shared.NewCounter(n, name+" count").Load(ctx); count != 1 || err != nil {
		t.Errorf("%s: %d transactions count, %v", name, count, err)
	}
	if _, err := executor.Find[int](ctx, executor.Config{Durable: true}.New(n, name), executor.TaskID(name)); err != nil {
		t.Errorf("%s: %v", name, err)
	}

	event, _ := doubling(name)
	run, err := event.Find(ctx, n, distgear.RunID(name))
	if err := errors.Join(err, n.Handle(event)); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if got, err := run.Wait(ctx); got != 42 || err != nil {
		t.Errorf("%s: the run returned %d, %v", name, got, err)
	}
}

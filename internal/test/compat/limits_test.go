package compat

import (
	"context"
	"errors"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// limitedMailing returns an event that runs once at a time for each key, and the action of its step.
func limitedMailing(name string, rate float64) []distgear.Handler {
	send := &distgear.Action[int, int]{Name: name + "-send", Limits: distgear.Limits{Rate: rate}, Do: func(_ context.Context, in int) (int, error) { return in + 1, nil }}
	return []distgear.Handler{send, &distgear.Event[int, int]{
		Name: name, Durable: true, Limits: distgear.Limits{KeyConcurrency: 1},
		On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			var p distgear.Plan
			first := send.Step(&p, distgear.Any(), in).Named("first")
			second := send.Step(&p, distgear.Any(), in+1, first).Named("second")
			if err := r.Do(ctx, &p); err != nil {
				return 0, err
			}
			return second.Result()
		},
	}}
}

// fillLimits leaves a run whose second step waits for a rate, and another that waits for the first run.
func fillLimits(t *testing.T, n *distgear.Node, name string) {
	ctx, mailing := t.Context(), &distgear.Event[int, int]{Name: name, Durable: true}
	handleErr := n.Handle(limitedMailing(name, 1e-6)...)
	_, firstErr := mailing.Raise(ctx, n, 1, distgear.ID(name+"-1"), distgear.Key("ann"))
	_, secondErr := mailing.Raise(ctx, n, 2, distgear.ID(name+"-2"), distgear.Key("ann"))
	if err := errors.Join(handleErr, firstErr, secondErr); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the first run waits", func() bool {
		rec, err := n.FindRun(ctx, record.RunID(name+"-1"))
		return err == nil && rec.Limit == "Rate of "+name+"-send"
	})
}

func checkLimits(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	id := record.RunID(name + "-2")
	if rec, err := n.FindRun(ctx, id); rec.Key != "ann" || rec.State != record.Waiting || err != nil {
		t.Errorf("the run that waited for its key: %+v, %v", rec, err)
	}

	f, err := (&distgear.Event[int, int]{Name: name}).Find(ctx, n, id)
	if err := errors.Join(err, n.Handle(limitedMailing(name, 1000)...)); err != nil {
		t.Fatal(err)
	}
	if out, err := f.Wait(ctx); out != 4 || err != nil {
		t.Errorf("with a higher rate it ends with %d, %v", out, err)
	}
}

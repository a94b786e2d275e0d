package compat

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// invoice returns an event whose runs fail unless it is mended, and are kept for longer than this test lives.
func invoice(name string, mended bool) *distgear.Event[string, int] {
	const kept = 20 * 365 * 24 * time.Hour
	return &distgear.Event[string, int]{Name: name, Durable: true, Retain: kept, RetainFailed: kept, On: func(_ context.Context, r *distgear.Run, _ string) (int, error) {
		if err := r.Label("stage", "sent"); err != nil || !mended {
			return 0, errors.New("no printer")
		}
		return 7, nil
	}}
}

func joinWith(t *testing.T, n *distgear.Node, h distgear.Handler) *distgear.Node {
	other, err := distgear.Join(t.Context(), distgear.Config{Hub: n.HubURL(), Handlers: []distgear.Handler{h}})
	if err != nil {
		t.Fatal(err)
	}
	return other
}

// fillSearch leaves a run with labels that has failed again after a retry.
func fillSearch(t *testing.T, n *distgear.Node, name string) {
	ctx, e := t.Context(), invoice(name, false)
	other := joinWith(t, n, e)
	defer other.Leave(ctx)

	for retry := range 2 {
		f, err := e.Raise(ctx, other, "", distgear.ID(name), distgear.Label("customer", name))
		if err != nil {
			t.Fatal(err)
		}
		if <-f.Done(); retry == 0 {
			if err := other.RetryRun(ctx, record.RunID(name)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func checkSearch(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	e := invoice(name, true)
	other := joinWith(t, n, e)
	defer other.Leave(ctx)

	q := record.Query{Labels: map[string]string{"customer": name, "stage": "sent"}, States: []record.RunState{record.Failed}}
	if sum, err := other.RepairRuns(ctx, record.Repair{Action: record.RepairRetry, Query: q, Reason: "there is a printer"}, nil); sum.Done != 1 || err != nil {
		t.Fatalf("the retry of the labelled run: %+v, %v", sum, err)
	}
	f, err := e.Find(ctx, other, record.RunID(name))
	if err != nil {
		t.Fatal(err)
	}
	if out, err := f.Wait(ctx); out != 7 || err != nil {
		t.Errorf("the retried run: %d, %v", out, err)
	}
}

package seal_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// A meter bills one usage in each run, through a child. The usage "hold" keeps its run open until "end" comes.
type meter struct {
	up atomic.Bool

	mu    sync.Mutex
	tried map[string]string // the first key of each usage
	bills []string
}

func (m *meter) handlers(t *testing.T) (*event, []distgear.Handler) {
	m.tried = map[string]string{}
	bill := &action{Name: "bill", Do: func(ctx context.Context, usage string) (string, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for other, key := range m.tried {
			if (other == usage) != (key == distgear.IdempotencyKey(ctx)) {
				t.Errorf("%s has the key %s, and %s had %s", usage, distgear.IdempotencyKey(ctx), other, key)
			}
		}
		if m.tried[usage] = distgear.IdempotencyKey(ctx); !m.up.Load() {
			return "", errors.New("the bank has not answered")
		}
		m.bills = append(m.bills, usage)
		return usage, nil
	}}

	invoice := &event{Name: "invoice", Durable: true, On: func(ctx context.Context, r *run, usage string) (string, error) {
		return step(ctx, r, bill, usage)
	}}
	e := &event{Name: "meter", Durable: true, On: func(ctx context.Context, r *run, _ string) (usage string, _ error) {
		if err := testkit.ReceiveSignal(ctx, r, "usage", &usage); err != nil {
			return "", err
		}
		if usage == "hold" {
			return "", testkit.ReceiveSignal(ctx, r, "end", nil)
		}
		return child(ctx, r, invoice, usage)
	}}
	return e, []distgear.Handler{bill, invoice, e}
}

func (m *meter) billed() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(m.bills)), " ")
}

// The values of a run are sealed for its ID, and its steps must keep their keys, although it is kept under another.
func TestAFailedRunOutlivesTheNextUnderItsID(t *testing.T) {
	for _, next := range []string{"none", "hold"} {
		t.Run(next, func(t *testing.T) {
			inBed(t, false, func(t *testing.T, b *bed) {
				var m meter
				e, handlers := m.handlers(t)
				n := b.join("a", oldKey, handlers...)
				use := func(usage string) {
					large := strings.Repeat(usage, 40_000)
					raise(t, n, e, "m", large, distgear.Signal{Name: "usage", Value: usage, ID: usage}, distgear.Label("day", usage))
					settle()
				}

				use("mon")
				use("tue")
				use("wed")
				m.up.Store(true)
				if next == "hold" {
					use("hold")
				}
				rec := must.FindRun(t, n, "m/@0")
				if rec.ID != "m/@0" || rec.State != record.Failed || rec.Labels["day"] != "mon" || !strings.Contains(rec.Error, "the bank") {
					t.Fatalf("the first run is %s, %s, %v: %s", rec.ID, rec.State, rec.Labels, rec.Error)
				}

				failed := record.Query{Events: []string{"meter"}, States: []record.RunState{record.Failed}}
				sum, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairRetry, Query: failed, Reason: "the bank is back"}, nil)
				must.OK(t, err)
				must.Equal(t, "the retry", sum, record.RepairSummary{Matched: 3, Done: 3})
				settle()
				if next == "hold" {
					must.Equal(t, "a run that waits for its ID", must.FindRun(t, n, "m/@0").State, record.Failed)
					must.OK(t, n.TellRun(t.Context(), "m", distgear.Signal{Name: "end"}))
					settle()
				}

				use("mon") // a repetition
				use("thu")
				must.Equal(t, "the bills", m.billed(), "mon thu tue wed")
				for rec, err := range n.SearchRuns(t.Context(), failed) {
					t.Errorf("run %s is still failed: %v", rec.ID, err)
				}
			})
		})
	}
}

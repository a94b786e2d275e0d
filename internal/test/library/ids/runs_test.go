package ids_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

type event = distgear.Event[string, []string]

// suspension is long enough for a run that only waits to leave its node.
const suspension = 3 * time.Second

// nesting returns an event that runs a step, and then the events below it. Only its own input differs from run to run.
func nesting(name string, durable bool, below ...*event) *event {
	return &event{Name: name, Durable: durable, On: func(ctx context.Context, r *distgear.Run, _ string) ([]string, error) {
		key, err := keyOf[int]().Run(ctx, r, distgear.Any(), 1)
		keys := []string{key, distgear.IdempotencyKey(ctx)}

		for _, e := range below {
			more, failure := e.Run(ctx, r, distgear.Any(), "the same")
			keys, err = append(keys, more...), errors.Join(err, failure)
		}
		return keys, err
	}}
}

// wantKeysOfInput fails unless all keys that keysOf returns depend on the item, and on nothing else.
func wantKeysOfInput(t *testing.T, keysOf func(item string) []string) {
	t.Helper()
	desk, lamp, deskAgain := keysOf("desk"), keysOf("lamp"), keysOf("desk")
	for i := range desk {
		if desk[i] == lamp[i] || desk[i] != deskAgain[i] {
			t.Errorf("keys of desk, lamp and desk: %q, %q, %q", desk[i], lamp[i], deskAgain[i])
		}
	}
}

func TestRunID_ReusedWithAnotherInputHasOtherKeys(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		child := nesting("child", true)
		order := nesting("order", true, child)
		n := start.Handling(keyOf[int](), order, child)

		wantKeysOfInput(t, func(item string) []string {
			time.Sleep(time.Second) // workers tell the runs under one ID apart by their times
			keys := must.Result(t, must.Raise(t, n, order, item, distgear.ID("order")))
			_, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairDelete, IDs: []record.RunID{"order"}, Reason: item}, nil)
			must.OK(t, err)
			return keys
		})
	})
}

func TestRunID_ReusedAfterARestartHasOtherKeys(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		for _, durable := range []bool{false, true} {
			child, nested := nesting("child", true), nesting("nested", false)
			order := nesting("order", durable, child, nested)
			wantKeysOfInput(t, func(item string) []string {
				return must.Result(t, must.Raise(t, start.Handling(keyOf[int](), order, child, nested), order, item, distgear.ID("order")))
			})
		}
	})
}

func TestRunID_MarkedKeysLastThroughASuspensionAndARetry(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		var mu sync.Mutex
		var keys []string
		note := func(ctx context.Context) {
			mu.Lock()
			defer mu.Unlock()
			keys = append(keys, distgear.StepIdempotencyKey(ctx))
		}
		charge := &distgear.Action[int, int]{Name: "charge",
			Do:   func(ctx context.Context, _ int) (int, error) { note(ctx); return 0, nil },
			Undo: func(ctx context.Context, _ distgear.Did[int, int]) error { note(ctx); return nil },
		}
		order := &event{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, _ string) ([]string, error) {
			if _, err := charge.Run(ctx, r, distgear.Any(), 1); err != nil {
				return nil, err
			}
			if err := r.Sleep(ctx, suspension); err != nil {
				return nil, err
			}
			return nil, errors.New("out of stock")
		}}
		n := start.Handling(charge, order)

		must.Raise(t, n, order, "desk", distgear.ID("order"))
		time.Sleep(2 * suspension)
		_, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"order"}}, nil)
		must.OK(t, err)
		time.Sleep(2 * suspension)

		mu.Lock()
		defer mu.Unlock()
		if len(keys) != 4 || keys[0] == "order/1/charge" || keys[1] != keys[0] || keys[2] != keys[0]+"~1" || keys[3] != keys[2] {
			t.Errorf("keys of a charge and its refund, before and after a retry: %q", keys)
		}
	})
}

func TestRunID_AHandlerKeepsItsKeyUntilASignalRaisesAnotherRun(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		keys := make(chan string, 3) // one for each call of the handler in a run
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, item string) ([]string, error) {
			keys <- distgear.IdempotencyKey(ctx)
			if item == "" {
				return nil, nil
			}
			if _, err := r.Receive(ctx, "pay"); err != nil {
				return nil, err
			}
			if err := r.Sleep(ctx, suspension); err != nil {
				return nil, err
			}
			return nil, r.Continue("")
		}}
		n := start.Handling(order)

		seen := map[string]bool{}
		for _, item := range []string{"desk", "lamp", "desk"} {
			must.Result(t, must.Raise(t, n, order, item, distgear.ID("order"), distgear.Signal{Name: "pay", Value: 1}))
			key := <-keys
			must.Equal(t, "an earlier run had the key", seen[key], false)
			seen[key] = true
			must.Equal(t, "the key after a suspension", <-keys, key)
			must.Equal(t, "the key in the next round", <-keys, key)

			j, err := replay.Record(t.Context(), n, "order")
			must.OK(t, err)
			must.OK(t, j.Check(t.Context(), order))
			must.Equal(t, "the key in a replay of the journal", <-keys, key)
		}
	})
}

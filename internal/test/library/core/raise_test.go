package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
)

// TestRaise_DelayedConflict: an ID belongs to its first input while the event is still delayed.
func TestRaise_DelayedConflict(t *testing.T) {
	for _, durable := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int64
			e := &distgear.Event[pair, int]{Name: "pair", Durable: durable, On: func(_ context.Context, _ *distgear.Run, p pair) (int, error) {
				calls.Add(1)
				return p.A, nil
			}}
			n, id := bubbled(t, e), distgear.ID("x")
			first, err := e.Raise(t.Context(), n, pair{1, 2}, id, distgear.Delay(time.Minute))
			if err != nil {
				t.Fatal(err)
			}

			for _, d := range []time.Duration{time.Minute, time.Second, 0} {
				if _, err := e.Raise(t.Context(), n, pair{2, 2}, id, distgear.Delay(d)); !errors.Is(err, distgear.ErrConflict) {
					t.Errorf("durable %v, another input after %v: %v", durable, d, err)
				}
			}

			raw := &distgear.Event[json.RawMessage, int]{Name: e.Name}
			again, err := raw.Raise(t.Context(), n, json.RawMessage(`{"B":2,"A":1,"More":0}`), id, distgear.Delay(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range []*distgear.Future[int]{first, again} {
				if out, err := f.Wait(t.Context()); out != 1 || err != nil || calls.Load() != 1 {
					t.Errorf("durable %v: %d, %v after %d calls", durable, out, err, calls.Load())
				}
			}
		})
	}
}

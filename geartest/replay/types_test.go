package replay_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// typedHandlers returns a version of an event with the types of its input, of its step's result and of its signal.
func typedHandlers[In, Result, Signal any](result Result) (*distgear.Event[In, int], distgear.Handler) {
	quote := &distgear.Action[int, Result]{Name: "quote", Do: func(context.Context, int) (Result, error) { return result, nil }}
	return &distgear.Event[In, int]{Name: "typed", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ In) (int, error) {
		if _, err := quote.Run(ctx, r, distgear.Any(), 0); err != nil {
			return 0, err
		}
		return 0, testkit.ReceiveSignal(ctx, r, "price", new(Signal))
	}}, quote
}

func typedEvent[In, Result, Signal any]() distgear.Handler {
	var none Result
	e, _ := typedHandlers[In, Result, Signal](none)
	return e
}

func TestCheck_ChangedTypes(t *testing.T) {
	type (
		price   struct{ Amount, Tax int }
		renamed struct{ Cents, Tax int }
		retyped struct{ Amount string }
		reduced struct {
			_      struct{} `distgear:"dropped=Tax"`
			Amount int
		}
		extended struct{ Amount, Tax, Tip int }
		declared struct {
			Cents int `distgear:"was=Amount,dropped=Tax"`
		}
	)

	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		ctx, value := t.Context(), price{1250, 7}
		event, quote := typedHandlers[price, price, price](value)
		n := start.Handling(event, quote)
		must.Result(t, must.Raise(t, n, event, value, distgear.ID("a"), distgear.Signal{Name: "price", Value: value}))
		j, err := replay.Record(ctx, n, "a")
		must.OK(t, err)

		must.OK(t, j.Check(ctx, typedEvent[reduced, extended, declared]()))
		must.OK(t, j.Check(ctx, typedEvent[declared, reduced, extended]()))
		must.OK(t, j.Check(ctx, typedEvent[extended, declared, reduced]()))

		const rename, retype = "has Amount, and the type has Cents instead", "Amount wants string"
		for _, c := range []struct {
			handler     distgear.Handler
			value, what string
		}{
			{typedEvent[renamed, price, price](), "input", rename},
			{typedEvent[retyped, price, price](), "input", retype},
			{typedEvent[struct{ Amount int }, price, price](), "input", "Tax, which the type lacks"},
			{typedEvent[price, renamed, price](), "result of step quote", rename},
			{typedEvent[price, retyped, price](), "result of step quote", retype},
			{typedEvent[price, price, renamed](), "signal price", rename},
			{typedEvent[price, price, retyped](), "signal price", retype},
			{typedEvent[price, price, int](), "signal price", "int is wanted"},
		} {
			err := j.Check(ctx, c.handler)
			if d, ok := errors.AsType[*replay.Difference](err); !ok || !strings.Contains(d.Text, c.value) || !strings.Contains(d.Text, c.what) {
				t.Errorf("want a difference in the %s (%s), got %v", c.value, c.what, err)
			}
		}

		// The same rule applies to a run that a release before 0.5.0 has begun.
		j.Units = asOfEarlierRelease(t, j.Units)
		must.OK(t, j.Check(ctx, typedEvent[reduced, extended, declared]()))
		for _, h := range []distgear.Handler{typedEvent[renamed, price, price](), typedEvent[price, renamed, price](), typedEvent[price, price, renamed]()} {
			if err := j.Check(ctx, h); err == nil || !strings.Contains(err.Error(), rename) {
				t.Errorf("an earlier journal: got %v", err)
			}
		}
		for _, h := range []distgear.Handler{typedEvent[retyped, price, price](), typedEvent[price, retyped, price](), typedEvent[price, price, retyped]()} {
			if err := j.Check(ctx, h); err == nil || !strings.Contains(err.Error(), retype) {
				t.Errorf("an earlier journal: got %v", err)
			}
		}
	})
}

// asOfEarlierRelease returns the units of a journal without the mark of a release that checks stored values.
func asOfEarlierRelease(t *testing.T, units [][]byte) (earlier [][]byte) {
	for _, b := range units {
		at, records, err := journal.Parse(b)
		must.OK(t, err)

		var u journal.Unit
		for i := range records {
			if records[i].Name != journal.ExactValue {
				u.Add(&records[i])
			}
		}
		earlier = append(earlier, u.Bytes(at))
	}
	return earlier
}

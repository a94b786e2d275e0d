// Package tests is a small shop with the tests that docs/library/testing.md shows: of values that cross
// the network, of long waits, of crashes, and of new versions. Its external tests are the code of
// the README, docs/library/executors.md and docs/library/objects.md.
//
//	go test ./examples/tests
package tests

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
)

// A quote has a fault: cents is not exported, so it cannot be sent.
type quote struct {
	Item  string
	cents int
}

var getQuote = &distgear.Action[string, quote]{
	Name: "quote",
	Do:   func(_ context.Context, item string) (quote, error) { return quote{item, 3900}, nil },
}

// remind waits for 30 days and returns the text of a reminder.
var remind = &distgear.Event[string, string]{
	Name: "remind", Durable: true,
	On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
		return "How is your " + item + "?", r.Sleep(ctx, 30*24*time.Hour)
	},
}

// A shop handles a single order, and records what the steps did.
type shop struct {
	paid, shipped atomic.Bool

	pay, ship *distgear.Action[string, string]
	order     *distgear.Event[string, string]
}

func newShop() *shop {
	s := &shop{}
	s.pay, s.ship = setFlag("pay", &s.paid), setFlag("ship", &s.shipped)
	s.order = &distgear.Event[string, string]{Name: "order", Durable: true, On: s.onOrder}
	return s
}

func (s *shop) onOrder(ctx context.Context, r *distgear.Run, item string) (string, error) {
	p := distgear.Plan{Name: "order", Rollback: true}
	paid := s.pay.Step(&p, distgear.Any(), item)
	s.ship.Step(&p, distgear.Any(), item, paid)
	return item, r.Do(ctx, &p)
}

// setFlag returns an action that sets a flag. Its undo clears the flag.
func setFlag(name string, flag *atomic.Bool) *distgear.Action[string, string] {
	return &distgear.Action[string, string]{
		Name: name,
		Do: func(_ context.Context, item string) (string, error) {
			flag.Store(true)
			return item, nil
		},
		Undo: func(context.Context, distgear.Did[string, string]) error {
			flag.Store(false)
			return nil
		},
	}
}

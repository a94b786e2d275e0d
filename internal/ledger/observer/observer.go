// Package observer gives a test the state of a hub's ledger, so that it can keep replicas of it.
//
//	ctx = observer.With(ctx, func(s *fsm.State) { s.Observe(apply) })
//	n, err := distgear.Join(ctx, distgear.Config{Serve: address})
//
// The function travels in the context so that the public configurations need no field for it.
package observer

import (
	"context"

	"github.com/distgear/distgear/internal/ledger/fsm"
)

type key struct{}

// With returns a context under which a starting hub calls created with its state, before it loads the log.
func With(ctx context.Context, created func(*fsm.State)) context.Context {
	return context.WithValue(ctx, key{}, created)
}

// Notify passes a new state to the context's function, if it has one.
func Notify(ctx context.Context, s *fsm.State) {
	if created, ok := ctx.Value(key{}).(func(*fsm.State)); ok {
		created(s)
	}
}

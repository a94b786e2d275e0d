package objects

import (
	"context"
	"sync"

	"github.com/distgear/distgear/internal/net/fault"
)

// An aloneLock guards the state of a map or a queue in a process that is alone.
type aloneLock struct {
	base *Base

	mu      sync.Mutex
	hasName bool // the ledger knows that the name belongs to this object
	closed  bool // the node has left
}

// lock locks mu, after it has made sure that the name belongs to this object. what names the operation in
// errors.
func (a *aloneLock) lock(ctx context.Context, what string) error {
	for {
		a.mu.Lock()
		if a.closed {
			a.mu.Unlock()
			return fault.ErrLeft
		}
		if a.hasName {
			return nil
		}
		a.mu.Unlock()

		hasName, err := a.base.claimName(ctx, what)
		if err != nil {
			return err
		}
		a.mu.Lock()
		if a.hasName = hasName; hasName {
			a.base.pin()
		}
		a.mu.Unlock()
	}
}

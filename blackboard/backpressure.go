package blackboard

import (
	"context"

	"github.com/distgear/distgear/shared"
)

// pagesBehind is the number of full pages of the inbox in a row after which updates wait.
const pagesBehind = 2

// Offers start, and the stop condition is checked, only when the controller has emptied its inbox.
// Updates that come faster than it reads would prevent that, and orders would wait behind them. So
// each update passes Board.gate as a reader, and a controller that has fallen behind holds the gate
// until it has caught up. The gate is a lock so that it opens when the controller dies, and costs no
// message while it is open.
//
// Starting offers between two pages would not do: the inbox would still grow without a bound, and the
// update that matters would wait at its end.

// passGate waits while the controller is behind.
func (b *Board) passGate(ctx context.Context) error {
	lease, err := b.gate.RLock(ctx)
	if err == nil {
		_ = lease.Unlock() // a lease that was lost is released too
	}
	return err
}

// closeGateIfBehind is called with the number of messages that a round has read.
func (c *controller) closeGateIfBehind(ctx context.Context, messages int) {
	if c.fullPages++; messages < inboxPage {
		c.fullPages = 0
	}
	if c.fullPages < pagesBehind || c.releaseGate != nil {
		return
	}

	// The controller does not wait for the gate, which a dead node may keep until its session ends.
	// Readers do not overtake a writer that waits.
	ctx, c.releaseGate = context.WithCancel(ctx)
	c.watching.Go(func() {
		err := c.board.gate.Do(ctx, func(held context.Context, _ shared.Token) error {
			<-held.Done()
			return context.Cause(held)
		})
		if ctx.Err() == nil {
			c.abort(err)
		}
	})
}

func (c *controller) openGate() {
	if c.releaseGate != nil {
		c.releaseGate()
		c.releaseGate = nil
	}
}

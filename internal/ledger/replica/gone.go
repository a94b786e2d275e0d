package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// checkLogExists returns broker.ErrGone if the log has been deleted. It ignores other errors.
func (l *Ledger) checkLogExists() error {
	ask := func() error {
		ctx, cancel := context.WithTimeout(l.ctx, openTimeout)
		defer cancel()
		_, err := l.log.Bounds(ctx)
		return err
	}

	for range 2 { // a server that is opening its store does not know the log for a moment
		if err := ask(); !errors.Is(err, broker.ErrGone) {
			return nil
		}
		select {
		case <-l.ctx.Done():
			return nil
		case <-time.After(openTimeout):
		}
	}
	if err := ask(); errors.Is(err, broker.ErrGone) {
		return fmt.Errorf("%w: it was deleted, or kept in the memory of servers that have ended. Keep the hubs' directories, and restart all hubs: "+
			"they begin an empty log only if none of them has this one", err)
	}
	return nil
}

package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/replica"
)

// readyWindow is how long Ready looks for a moment at which the hub is up to date. One look is not
// enough: under load a healthy standby is nearly always a few records behind.
const readyWindow = time.Second

// Ready implements [Hub.Ready].
func (h *instance) Ready(ctx context.Context) error {
	h.mu.Lock()
	srv := h.ledgerServer
	h.mu.Unlock()
	if err := context.Cause(h.ctx); err != nil || srv == nil {
		return err
	}

	if err := h.damage.current(); err != nil {
		return fmt.Errorf("this hub's copy of the ledger is damaged: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, readyWindow)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	var goal uint64
	for {
		last, alive := srv.ledger.WriterPosition()
		goal = cmp.Or(goal, last)
		err := errors.New("no hub writes the ledger")
		if alive {
			err = h.checkCopy(srv.ledger.Stats(), goal)
		}
		if err == nil {
			return nil
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return err
		}
	}
}

// checkCopy returns nil if this hub's copy of the ledger is current, and applied up to record goal.
func (h *instance) checkCopy(stats replica.Stats, goal uint64) error {
	switch {
	case h.server != nil && h.server.StoreFailed():
		return errors.New("this hub cannot store the ledger: its disk may be full")
	case stats.Writer && stats.Trouble != "":
		return errors.New("the ledger stores nothing now: " + stats.Trouble)
	case stats.Last < goal, len(h.cfg.Peers) > 0 && !h.server.Full(h.logName()):
		return errors.New("this hub's copy of the ledger is not up to date")
	}
	return nil
}

func (h *instance) logName() string { return ledger.LogName(h.cfg.Cluster) }

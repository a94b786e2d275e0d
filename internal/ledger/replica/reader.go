package replica

import (
	"context"
	"errors"

	"github.com/distgear/distgear/internal/net/broker"
)

// Reader maintains a State that has exactly what the log holds. The writer's own State is ahead by
// the rounds in flight, which the log may never store. A Reader is not safe for concurrent use.
type Reader struct{ l *Ledger }

// Reader returns a Reader that has read nothing yet. It calls only Apply and Restore of s.
func (l *Ledger) Reader(s State) *Reader {
	cfg := l.cfg
	cfg.State, cfg.Room = s, nil
	return &Reader{&Ledger{cfg: cfg, log: l.log, logger: l.logger}}
}

// CatchUp applies what the log holds now. If the log has one replica, that includes every round
// released before the call. It waits for a log that does not answer. After an error the State may
// be incomplete, and the caller must start over with a new Reader.
func (r *Reader) CatchUp(ctx context.Context) error {
	if r.l.next == 0 {
		return r.l.load(ctx)
	}

	for {
		err := r.l.read(ctx, loadTries, r.l.replay)
		switch {
		case errors.Is(err, broker.ErrTruncated):
			return r.l.load(ctx)
		case !errors.Is(err, broker.ErrUnavailable), ctx.Err() != nil:
			return err
		}
	}
}

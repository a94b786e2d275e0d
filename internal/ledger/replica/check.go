package replica

import (
	"context"
	"iter"
	"log/slog"
	"math"

	"github.com/distgear/distgear/internal/net/broker"
)

// Check reads a log as a replica does when it starts, but applies and appends nothing. It returns
// the number of the last record. An error says that a record is missing or damaged, or that the log
// was purged and has no complete snapshot.
func Check(ctx context.Context, conn *broker.Conn, cfg broker.LogConfig) (last uint64, err error) {
	log, err := broker.OpenLog(ctx, conn, cfg)
	if err != nil {
		return 0, err
	}
	if err := log.CheckEnd(ctx); err != nil {
		return 0, err
	}

	l := &Ledger{
		cfg: Config{Conn: conn, Name: cfg.Name, Subject: cfg.Subject, State: discardState{}, purgeStep: purgeStep, MaxLevel: anyLevel},
		log: log, logger: slog.New(slog.DiscardHandler),
	}
	err = l.load(ctx)
	return max(l.next, 1) - 1, err
}

// anyLevel lets Check read the logs of later releases too: it does not look into entries.
const anyLevel = math.MaxUint8

// discardState has the two methods of a State that loading calls, and keeps nothing.
type discardState struct{ State }

func (discardState) Apply(int64, []byte) {}

// Restore may return at once: the pieces are read all the same.
func (discardState) Restore(iter.Seq[[]byte]) error { return nil }

package hub

import (
	"context"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// sweepEvery is how often the writer looks for stored values that no task
	// refers to any more.
	sweepEvery = 30 * time.Second
	// sweepAge is the minimum age at which such a value is deleted: the node that stored it may not
	// have notified the ledger yet.
	sweepAge = 10 * time.Minute
	// orphanAge replaces sweepAge if the value's task was never seen: its submission may be waiting.
	orphanAge = 24 * time.Hour
)

// sweeper deletes the large inputs and results that no task refers to any more,
// while this hub writes the ledger.
type sweeper struct {
	server *ledgerServer
	store  *broker.Objects
	known  map[string]bool // by the name and time of an object: its task has been seen in the ledger

	doubtful int // how many values of deleted IDs the last sweep has kept
}

// sweepLoop sweeps periodically until the hub ends.
func (h *instance) sweepLoop(srv *ledgerServer) {
	s := &sweeper{server: srv, store: h.conn.Objects(ledger.LogName(h.cfg.Cluster)), known: map[string]bool{}}
	t := time.NewTicker(sweepEvery)
	defer t.Stop()

	for {
		select {
		case <-t.C:
		case <-h.ctx.Done():
			return
		}

		if !srv.ledger.Writer() {
			clear(s.known)
			continue
		}
		if err := s.sweep(h.ctx, time.Now()); err != nil && h.ctx.Err() == nil {
			h.log.Warn("unused large values are not deleted yet", "err", err)
		}
	}
}

// sweep checks every stored value once.
func (s *sweeper) sweep(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, sweepEvery)
	defer cancel()
	all, err := s.store.List(ctx)
	if err != nil {
		return err
	}

	known, doubtful := make(map[string]bool, len(all)), 0
	for _, o := range all {
		executor, id, ok := wire.ParseTaskObject(o.Name)
		if !ok {
			continue // not the value of a task
		}

		var exists, refers bool
		var deletedAt int64
		val := string(wire.AppendRef(nil, wire.Ref{Name: o.Name, Size: o.Size}))
		if err := s.server.ledger.Do(ctx, func() {
			exists, refers = s.server.state.Refers(executor, id, val)
			deletedAt = s.server.state.DeletedAt(executor, id)
		}); err != nil {
			return err
		}

		// A deleted ID is free again. A value that was stored after the deletion belongs to a new submission, even if
		// it has the name of an earlier value.
		key := o.Name + " " + strconv.FormatInt(o.At.UnixNano(), 10)
		known[key] = exists || o.At.UnixMilli() <= deletedAt || s.known[key]

		// That comparison is between the clocks of two hubs, so the value may be deleted data after all.
		age, partlyErased := now.Sub(o.At), o.Size == 0
		if deletedAt != 0 && !known[key] && age >= sweepAge && age < orphanAge {
			doubtful++
		}
		if !partlyErased && (refers || age < sweepAge || !known[key] && age < orphanAge) {
			continue
		}
		delete(known, key)
		remove := s.store.DeleteListed
		if deletedAt != 0 || partlyErased {
			remove = s.store.Erase
		}
		if err := remove(ctx, o); err != nil {
			return err
		}
	}

	if doubtful > s.doubtful {
		s.server.log.Warn("large values of deleted IDs are erased only after a day, because they seem to have been stored after the deletion; unless those IDs were submitted again, check the hubs' clocks", "values", doubtful)
	}
	s.known, s.doubtful = known, doubtful
	return nil
}

package hub

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// A deletion changes only the state. Its data leaves the files in three ways:
//
//   - The writer erases the log, which takes a snapshot (eraseLog).
//   - Each hub then overwrites the free space of its own state file (wipeStateFile).
//   - The writer's sweeper overwrites the large values of deleted IDs (sweep.go).
//
// docs/reference/library/deleting.md promises 15 minutes, which must cover eraseEvery, twice eraseTick,
// replica.MaxPurgeDelay, and the two minutes after which NATS compacts its Raft logs. For large values it must cover
// sweepAge.
const (
	eraseTick = 30 * time.Second

	// eraseEvery is the least time between the beginnings of two erasures, since each costs a snapshot.
	eraseEvery = 5 * time.Minute

	// wipePause leaves the ledger to its rounds between two steps of a wipe.
	wipePause = time.Millisecond
)

// eraser erases deleted data from the files of one hub.
type eraser struct {
	server *ledgerServer

	seen  int64     // proto.Erasure.Latest at the last tick
	began time.Time // of the last erasure of the log that has succeeded
	wiped int64     // the state file has nothing that was deleted up to this time, in ms
}

// eraseLoop erases periodically until the hub ends.
func (h *instance) eraseLoop(srv *ledgerServer) {
	e := &eraser{server: srv}
	t := time.NewTicker(eraseTick)
	defer t.Stop()

	for {
		select {
		case <-t.C:
		case <-h.ctx.Done():
			return
		}
		if err := e.tick(h.ctx, time.Now()); err != nil && h.ctx.Err() == nil {
			h.log.Warn("deleted data is not erased from the hub's files yet", "err", err)
		}
	}
}

// tick does what is due.
func (e *eraser) tick(ctx context.Context, now time.Time) error {
	var pending proto.Erasure
	if err := e.server.ledger.Do(ctx, func() { pending = e.server.state.Erasure() }); err != nil {
		return err
	}

	// Until a session has acknowledged an output, or has ended, snapshots have that output. So a deletion waits for one tick.
	upTo := e.seen
	e.seen = pending.Latest
	if pending.Oldest != 0 && pending.Oldest <= upTo && e.server.ledger.Writer() && now.Sub(e.began) >= eraseEvery {
		if err := e.eraseLog(ctx, upTo); err != nil {
			return err
		}
		e.began = now
	}

	// The file may have held parts of a snapshot, so it comes after the log.
	erased := pending.Latest
	if pending.Oldest != 0 {
		erased = pending.Oldest - 1
	}
	if erased <= e.wiped {
		return nil
	}
	err := e.wipeStateFile(ctx)
	if err == nil {
		e.wiped = erased
	}
	return err
}

// eraseLog erases the log, and records that it has nothing that was deleted up to a time.
func (e *eraser) eraseLog(ctx context.Context, upTo int64) error {
	// Raft compresses what it can, and its own log must reach a new block too.
	padding := make([]byte, 256<<10)
	err := e.server.ledger.Erase(ctx, func() []byte {
		_, _ = rand.Read(padding) // it never fails
		return proto.AppendPadding(nil, padding)
	})
	if err != nil {
		return err
	}
	return e.server.ledger.Submit(proto.AppendErased(nil, upTo))
}

// wipeStateFile overwrites the free space of the state file, in steps between the ledger's rounds.
func (e *eraser) wipeStateFile(ctx context.Context) (err error) {
	srv := e.server
	if srv.file == nil {
		return nil
	}
	err = srv.ledger.Work(ctx, func() { srv.state.TrimQueues() })

	var at disk.Wiping
	for flushed, done := false, false; !done && err == nil; time.Sleep(wipePause) {
		var stepErr error
		err = srv.ledger.Work(ctx, func() {
			if flushed {
				done, stepErr = srv.file.Wipe(&at)
				return
			}
			pool := srv.state.Pool()
			pool.Flush()
			flushed, stepErr = !pool.HasGarbage(), pool.Err()
		})
		err = cmp.Or(err, stepErr)
	}
	return err
}

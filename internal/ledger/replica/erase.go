package replica

import (
	"context"
	"errors"
	"time"
)

// blockBytes is more than the largest block of JetStream's files. A purge removes whole blocks, and leaves the purged
// records of the last one on disk.
const blockBytes = 9 << 20

// erasePoll is how often Erase looks at its progress, and submits padding.
const erasePoll = 20 * time.Millisecond

var errEraseInterrupted = errors.New("this replica is no longer the writer")

// Erase removes the records that are stored by now from the log's files. It submits padding, an entry that changes
// nothing, until they no longer share a block with the log's end. Then it takes a snapshot and waits for the purge.
// Rounds continue meanwhile. Only the writer can erase.
func (l *Ledger) Erase(ctx context.Context, padding func() []byte) error {
	var epoch, padded uint64
	await := func(holds func() bool, meanwhile func()) error {
		for {
			var isWriter, done bool
			err := l.Work(ctx, func() {
				if isWriter = l.Writer() && (epoch == 0 || epoch == l.epoch); isWriter {
					epoch, done = l.epoch, holds()
				}
			})
			switch {
			case err != nil || done:
				return err
			case !isWriter:
				return errEraseInterrupted
			}

			meanwhile()
			select {
			case <-time.After(erasePoll):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}

	err := await(func() bool {
		if padded == 0 {
			padded = l.bytes + blockBytes
		}
		if !l.cfg.Memory && l.bytes < padded {
			return false
		}
		l.eraseBefore = l.head
		return true
	}, func() {
		if l.Stats().Pending == 0 && !l.Stalled() { // other entries are as good, and a full disk needs none
			_ = l.Submit(padding()) // the next turn tries again
		}
	})
	if err != nil {
		return err
	}

	var needsRound bool
	return await(func() bool {
		needsRound = l.snapshotDue()
		return !l.mustErase() && l.purgeBefore == 0
	}, func() {
		if needsRound {
			_ = l.Submit(nil) // a snapshot begins only after a round; the next turn tries again
		}
	})
}

// mustErase reports whether Erase waits for a snapshot.
func (l *Ledger) mustErase() bool { return l.wroteAt < l.eraseBefore }

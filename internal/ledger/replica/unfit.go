package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
)

// A standby is unfit if its State has differed from the writer's, or if the log panics when it is loaded. To load the
// log again would repeat the cause. So an unfit standby has no State, and never takes over. It asks the writer for a
// snapshot, and loads the log when everything before that snapshot has been purged.

// ErrNoState is the error of Do at a replica that has discarded its State, and has yet to load it again.
var ErrNoState = errors.New("ledger: this hub has discarded its state, and waits for a new one")

// unfitState describes an unfit standby.
type unfitState struct {
	after uint64 // it needs a snapshot at a higher position
	askAt uint64 // the tick at which it asks next
}

// differenceError is an error of Config.Difference.
type differenceError struct{ error }

// checkDifference returns a differenceError if this standby is known to differ from the writer.
func (l *Ledger) checkDifference(finish bool) error {
	if l.cfg.Difference == nil {
		return nil
	}
	if err := l.cfg.Difference(finish); err != nil {
		return differenceError{err}
	}
	return nil
}

// becomeUnfit discards the State until there is a snapshot at a position above after.
func (l *Ledger) becomeUnfit(why error, after uint64) error {
	l.logger.Error("this hub discards its state, and does not take over until it has loaded a new snapshot of the writer", "why", why)
	l.unfit = &unfitState{after: after, askAt: l.ticks + uint64(ticksForFaults(max(l.faults-1, 0), askPause))}
	if l.cfg.Unfit != nil {
		l.cfg.Unfit(why)
	}
	return l.discardState()
}

// stepUnfit asks for a snapshot, and loads it when it is there.
func (l *Ledger) stepUnfit() error {
	u := l.unfit
	if l.ticks < u.askAt {
		return nil
	}
	u.askAt = l.ticks + uint64(askPause/tickEvery)

	ctx, cancel := context.WithTimeout(l.ctx, openTimeout)
	defer cancel()
	if bounds, err := l.log.Bounds(ctx); err != nil || bounds.First <= u.after {
		_ = l.cfg.Conn.Publish(l.beatSubject(), binary.LittleEndian.AppendUint64([]byte(snapshotRequest), u.after)) // it is repeated
		return nil
	}

	if err := l.reload(); err != nil {
		return err
	}
	if l.unfit != u { // the records after that snapshot panic too
		l.countFault()
		return nil
	}
	if l.loadedAt <= u.after { // a server that lags has answered
		return l.discardState()
	}

	l.unfit, l.silentTicks = nil, 0
	l.logger.Info("this hub has loaded a new snapshot of the writer, and may take over again")
	if l.cfg.Unfit != nil {
		l.cfg.Unfit(nil)
	}
	return nil
}

// snapshotRequest begins a message on the subject of beats, which older replicas ignore. The position above which the
// snapshot must be follows as a little-endian 64-bit integer.
const snapshotRequest = "DS\x01"

// handleSnapshotRequest records the request of an unfit standby, and reports whether data is one. It runs on the
// connection's goroutine.
func (l *Ledger) handleSnapshotRequest(data []byte) bool {
	position, ok := bytes.CutPrefix(data, []byte(snapshotRequest))
	if !ok || len(position) < 8 {
		return false
	}

	if l.leading.Load() {
		l.wantedAfter.Store(binary.LittleEndian.Uint64(position))
		_ = l.Submit(nil) // a snapshot begins only after a round; the request is repeated
	}
	return true
}

// isSnapshotWanted reports whether an unfit standby needs a newer snapshot than this writer's last.
func (l *Ledger) isSnapshotWanted() bool {
	after := l.wantedAfter.Load()
	return after != 0 && after >= l.wroteAt && after < l.head
}

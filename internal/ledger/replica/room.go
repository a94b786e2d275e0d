package replica

import (
	"context"
	"errors"
	"time"
)

// checkRoom calls Config.Room, and logs when its result changes.
func (l *Ledger) checkRoom() error {
	if l.cfg.Room == nil {
		return nil
	}

	err := l.cfg.Room()
	switch {
	case err != nil && !l.noRoom:
		l.logger.Error("the state cannot be stored here (is the disk full?): this hub applies nothing until there is space", "err", err)
	case err == nil && l.noRoom:
		l.logger.Info("there is space for the state again")
	}
	l.noRoom = err != nil
	return err
}

// awaitRoom waits until the State has room, or Leave is called. The writer must not call it.
func (l *Ledger) awaitRoom(ctx context.Context) error {
	for {
		err := l.checkRoom()
		if err == nil {
			return nil
		}

		l.mu.Lock()
		leaving := l.leaving
		l.mu.Unlock()
		if leaving {
			return errLeft
		}

		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(tickEvery):
		}
	}
}

// refuseWithoutRoom makes the writer refuse entries while the State has no room.
func (l *Ledger) refuseWithoutRoom() {
	refused := l.noRoom
	if err := l.checkRoom(); err != nil {
		l.setRefusal(ErrStorage)
		l.setTrouble(err)
		l.stalled.Store(true)
	} else if refused {
		l.setRefusal(nil)
		l.setTrouble(nil)
	}
}

// yieldToStandby lets a replica that has room become the writer. It waits for the rounds in flight,
// so that the State need not be loaded again.
func (l *Ledger) yieldToStandby() error {
	if l.cfg.Eager || len(l.inFlight) > 0 {
		return nil
	}

	err := l.stepDown()
	l.sendBeat(true, beatLeaving)
	return err
}

// Unstored returns the number of rounds that the State has and the log may not have: at most
// Config.Window. Only a function that Do runs may call it.
func (l *Ledger) Unstored() (rounds int) {
	for _, f := range l.inFlight {
		if f.kind == kindRound {
			rounds++
		}
	}
	return rounds
}

// roundsOutrunSnapshot reports whether rounds must wait for the next piece of the snapshot. Nothing is purged before
// a snapshot is complete. So a flood of entries would otherwise fill a log in memory, which could then never store one,
// and would make a log on disk, and the next restart, many times as long as the state needs.
func (l *Ledger) roundsOutrunSnapshot() bool {
	t := l.snapshot
	if t == nil || t.isPreparing() || t.last || l.cfg.LacksMemory == nil || !l.cfg.LacksMemory() {
		return false
	}
	return l.bytes > t.bytes+t.size/4
}

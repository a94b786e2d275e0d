package replica

import (
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"
)

// A State that has panicked may be half changed, so the replica discards it and loads the log again. The writer
// applies a round before it appends it, so the log never has the round that has panicked at the writer.

// A PanicError is a panic of the State, or of a function that Do has run.
type PanicError struct {
	Value  string
	Stack  string
	Record uint64 // sequence number of the stored record that was being applied; 0: none

	// Damage says that the State has found its own file damaged. The work in hand is not to blame, and a load repairs it.
	Damage bool

	site [maxSiteDepth]uintptr // the innermost calls
}

const maxSiteDepth = 8

// Error names the record, if there is one. It leaves out the value, which may have users' data.
func (p *PanicError) Error() string {
	if p.Record != 0 {
		return fmt.Sprintf("record %d of the ledger's log panics when it is applied", p.Record)
	}
	return "the ledger has panicked; `distgear doctor` and the hub's log have the stack"
}

// guard calls f, and returns a panic as a *PanicError.
func guard(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			p := &PanicError{Value: fmt.Sprint(value), Stack: string(debug.Stack())}
			if cause, ok := value.(error); ok {
				var damage interface{ StateDamaged() bool }
				p.Damage = errors.As(cause, &damage) && damage.StateDamaged()
			}
			runtime.Callers(2, p.site[:])
			err = p
		}
	}()
	return f()
}

const (
	reportTimeout = 2 * time.Second // for the log to store the report of a panic

	// A fault is a panic or a difference. The pauses after it grow with the number of recent ones, because
	// their cause may be one that nothing can set aside.
	forgetFaultsAfter = time.Hour
	maxFaults         = 60
	snapshotPause     = 10 * time.Second // for each fault
	takeOverPause     = tickEvery        // likewise
	askPause          = 500 * time.Millisecond
)

// faultState is the part of loopState that concerns panics and differences.
type faultState struct {
	faults    int
	lastFault time.Time

	pendingPanic *PanicError                        // of a function of Do; the loop has yet to discard the State
	querySites   map[[maxSiteDepth]uintptr]struct{} // where queries have panicked
	unfit        *unfitState
	loadedAt     uint64 // position of the snapshot that the last load has restored; 0: none
}

func (l *Ledger) countFault() {
	if time.Since(l.lastFault) > forgetFaultsAfter {
		l.faults = 0
	}
	l.faults, l.lastFault = min(l.faults+1, maxFaults), time.Now()
}

// ticksForFaults returns a pause in ticks, for so many faults.
func ticksForFaults(faults int, each time.Duration) int { return faults * int(each/tickEvery) }

// runFunc runs a function of Do or Work.
func (l *Ledger) runFunc(f func(), isQuery bool) error {
	if l.pendingPanic != nil || l.unfit != nil {
		return ErrNoState
	}
	p, panicked := errors.AsType[*PanicError](guard(func() error { f(); return nil }))
	if !panicked {
		return nil
	}

	// The first panic of a query may come from a damaged State. One that recurs after the reload is a bug of the
	// query, which changes nothing. Further reloads would let each scrape of the metrics stop the ledger.
	if _, recurs := l.querySites[p.site]; isQuery && recurs && !p.Damage {
		l.reportPanic(p, false)
		return p
	}
	if l.querySites == nil {
		l.querySites = map[[maxSiteDepth]uintptr]struct{}{}
	}
	l.querySites[p.site], l.pendingPanic = struct{}{}, p
	return p
}

// reportPanic logs a panic, and returns the result of Config.Panicked.
func (l *Ledger) reportPanic(p *PanicError, inRound bool) (entry []byte) {
	l.logger.Error("the ledger has panicked", "panic", p.Value, "record", p.Record, "stack", p.Stack)
	if l.cfg.Panicked == nil {
		return nil
	}

	_ = guard(func() error { // it looks at the broken State; without an entry, the panic recurs and is reported again
		entry = l.cfg.Panicked(p, inRound)
		return nil
	})
	return entry
}

// contain handles the error of a step, if that is a panic or a difference. It returns the errors that end the ledger.
func (l *Ledger) contain(err error) error {
	if d, ok := errors.AsType[differenceError](err); ok {
		l.countFault()
		return l.becomeUnfit(d.error, max(l.next, 1)-1)
	}
	p, ok := errors.AsType[*PanicError](err)
	if !ok {
		return err
	}

	l.countFault()
	l.nextSnapshotAt = l.ticks + uint64(ticksForFaults(l.faults, snapshotPause))
	hasEpoch := l.pipe != nil && l.chain.epoch == l.epoch && l.chain.nonce == l.nonce // also during its first round
	entry := l.reportPanic(p, hasEpoch && p != l.pendingPanic && !p.Damage)
	l.pendingPanic = nil

	if hasEpoch {
		l.setRefusal(ErrNotWriter)
		l.storeReport(entry)
	}
	if err := l.discardState(); err != nil {
		return err
	}
	if hasEpoch {
		l.resign()
		l.sendBeat(true, beatLeaving)
	}

	if err := l.reload(); err != nil {
		return err
	}
	if l.cfg.Eager {
		l.silentTicks = l.patience - ticksForFaults(l.faults-1, takeOverPause)
		l.wake()
	}
	return nil
}

// storeReport appends an entry without applying it, and waits until all rounds are stored. If that fails, the panic
// recurs at the next writer, which reports it again.
func (l *Ledger) storeReport(entry []byte) {
	_ = guard(func() error { l.dropSnapshot(); return nil }) // the State is discarded in any case
	l.snapshot = nil

	if entry != nil {
		// The time stands still, so that the entry comes before the tick that may have panicked.
		now := l.chain.now
		for _, f := range l.inFlight {
			now = max(now, f.now)
		}
		l.sendRecord(&sentRecord{buf: appendEntry(make([]byte, headLen+1), entry), kind: kindRound, now: now, n: 1})
	}

	late := time.NewTimer(reportTimeout)
	defer late.Stop()
	for l.sendErr == nil {
		l.mu.Lock()
		acks := l.acks
		l.acks = nil
		l.mu.Unlock()
		if l.handleAcks(acks) != nil || len(l.inFlight) == 0 {
			return
		}

		select {
		case <-l.wakeup:
		case <-late.C:
			return
		case <-l.ctx.Done():
			return
		}
	}
}

// discardState empties the State.
func (l *Ledger) discardState() error {
	return l.restoreError(guard(func() error { return l.cfg.State.Restore(nil) }))
}

// reload loads the log into a State that was discarded. If the log itself panics, only a snapshot of another replica
// can help: to skip the record would lose what nodes have been told.
func (l *Ledger) reload() error {
	err := l.load(l.ctx)
	p, panicked := errors.AsType[*PanicError](err)
	if !panicked {
		return err
	}

	l.reportPanic(p, false)
	if l.cfg.Eager {
		return refuseLog(p)
	}
	return l.awaitSnapshotAfter(p)
}

// awaitSnapshotAfter makes this replica wait for a snapshot that covers what has panicked while the log was loaded.
func (l *Ledger) awaitSnapshotAfter(p *PanicError) error {
	return l.becomeUnfit(p, max(p.Record, l.pieces.head.at))
}

// containAtStart handles the error of the first load. A replica may start without a State if a writer has one.
func (l *Ledger) containAtStart(err error, done <-chan struct{}) error {
	p, panicked := errors.AsType[*PanicError](err)
	if !panicked {
		return err
	}

	l.reportPanic(p, false)
	for end := time.Now().Add(peerTimeout); !l.cfg.Eager && time.Now().Before(end); {
		if _, alive := l.WriterPosition(); alive {
			return l.awaitSnapshotAfter(p)
		}
		select {
		case <-done:
			return refuseLog(p)
		case <-time.After(beatEvery):
		}
	}
	return refuseLog(p)
}

// refuseLog returns the error for a log that panics when it is loaded.
func refuseLog(p *PanicError) error {
	what := "its snapshot cannot be loaded"
	if p.Record != 0 {
		what = "the record is not skipped, because nodes have seen its results"
	}
	return fmt.Errorf("%w (%s); %s: start the release that wrote the log or one that fixes the bug, or restore a backup", p, p.Value, what)
}

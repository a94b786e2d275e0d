package runs

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A shared lock belongs to a node's session, and a durable run outlives that. A handler that is called again takes the
// lock anew, but gets the results that its steps had under the old one. Two rules keep that from going unnoticed:
//
//   - A run is not suspended while its handler holds a lock, and a node that leaves waits a while for the release.
//   - The journal says whether its last entry was made under a lock. An owner that finds such a journal parks the run.
//
// Refusing all locks to durable handlers would be simpler, but would break those that release them before their next
// call of the run. These leave no trace in the journal.

// heldLocks is the part of a durableState that concerns the locks, permits and leaderships of its handler.
type heldLocks struct {
	holder    runner.Holder // the durableState, as its handler's context refers to it
	held      []*string     // their descriptions
	journaled journal.Locks

	handOverTimer *time.Timer // nil unless the node leaves
}

// lockGrace is how long a node that leaves keeps a run whose handler holds a lock.
const lockGrace = 10 * time.Second

// lockAdvice says what a program should do instead of holding a lock across calls of its run.
const lockAdvice = "use Limits.KeyConcurrency, or take the lock inside an action"

// watchLocks has the handler's locks reported to Hold. It parks the run if an earlier owner has stopped under a lock,
// unless an operator has adopted the run for that reason.
func (ds *durableState) watchLocks() error {
	ds.locks.holder, ds.locks.journaled = ds, ds.past.Locks()
	if ds.run.ctx != nil {
		ds.run.ctx.SetHolder(&ds.locks.holder)
	}

	lost := ds.locks.journaled
	goesForward := !ds.Cancelled && !ds.past.Stopped && !ds.rollbackBegun && ds.past.Closed == nil
	if lost.Held == "" || !goesForward || lost.Reported && ds.Adopt && !ds.keepsSentSteps {
		return nil
	}

	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	ds.unit.Add(journal.Locks{Held: lost.Held, Reported: true}.Record())
	ds.locks.journaled = journal.Locks{} // or journalLocks would record that this owner holds nothing

	text := fmt.Sprintf("run %s has lost %s, because its handler was stopped while it held that: check what others have done since, then adopt or cancel the run; in the program, %s",
		ds.run.id, lost.Held, lockAdvice)
	return ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: journal.WithDoubt(text, "what it has read under "+lost.Held+" may be out of date")})
}

// Hold implements runner.Holder.
func (ds *durableState) Hold(what string) (release func()) {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	ds.locks.held = append(ds.locks.held, &what)
	ds.busy++
	ds.updateSuspendTimer()

	return func() {
		if ds.dropLock(&what) {
			ds.handOver()
		}
	}
}

// dropLock records that the handler has released a lock, and reports whether a hand-over has waited for that. It locks
// the run.
func (ds *durableState) dropLock(what *string) (handOver bool) {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	l := &ds.locks
	i := slices.Index(l.held, what)
	if i < 0 {
		return false
	}

	l.held, ds.lastActive = slices.Delete(l.held, i, i+1), time.Now()
	ds.busy--
	ds.updateSuspendTimer()
	return len(l.held) == 0 && l.handOverTimer != nil && l.handOverTimer.Stop()
}

// handOverWhenUnlocked is handOver, but gives the handler up to lockGrace to release its locks. Otherwise each deploy
// would park the runs that happen to hold one. It locks the run.
func (ds *durableState) handOverWhenUnlocked() {
	ds.run.mu.Lock()
	waits := len(ds.locks.held) > 0 && ds.stopErr == nil
	select {
	case <-ds.run.host.Stop:
		waits = false
	default:
	}
	if waits && ds.locks.handOverTimer == nil {
		ds.locks.handOverTimer = time.AfterFunc(lockGrace, ds.handOver)
	}
	ds.run.mu.Unlock()

	if !waits {
		ds.handOver()
	}
}

// journalLocks adds a record to the entry that is about to be appended, if the handler has taken its first lock or
// released its last one since the entry before. release is that of the entry, or nil.
func (ds *durableState) journalLocks(release *journal.Release) {
	l := &ds.locks
	holds := len(l.held) > 0

	switch {
	case holds == (l.journaled.Held != "") && !l.journaled.Reported:
	case holds && release != nil:
		// The handler has done nothing new under the lock. It may only be replaying.
	case ds.rollbackBegun, release != nil && (release.Reason == journal.Panicked || release.Reason == journal.Finished):
		// The handler may have unlocked only on its way out, and come further when it is called again.
	default:
		names := make([]string, len(l.held))
		for i, what := range l.held {
			names[i] = *what
		}
		l.journaled = journal.Locks{Held: strings.Join(names, " and ")}
		ds.unit.Add(l.journaled.Record())
	}
}

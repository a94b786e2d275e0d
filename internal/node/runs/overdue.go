package runs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The time at which something has happened decides a race, and not the time at which an owner learns of it. A run may be
// without an owner for hours, and the next one then finds timers, signals and results that could all end a wait. So:
//
//   - A wait takes only the signals that the ledger has accepted before its end.
//   - A wait gives up only after the ledger has delivered all signals that it has accepted until then.
//   - In a call of First, a timer, a signal or the result of a step is held back until each rival waits for
//     something later. A rival that is between two calls may be about to wait for something earlier.

const (
	// rivalsInterval is how often a timer, a signal or a result that is held back looks at its rivals.
	rivalsInterval = time.Millisecond

	// rivalsPatience is how long a rival may stay outside the run before the run is parked. It may never make another call.
	rivalsPatience = 10 * time.Second
)

// A rivalry says how the rivals of a branch stand to a time. A higher value overrides a lower one.
type rivalry uint8

const (
	rivalsAreLater rivalry = iota // each waits for something that comes after the time
	rivalIsBusy                   // one is outside the run, or between two calls
	rivalIsEarlier                // one waits for something that has happened before the time, or may have
)

// rivalsAt compares the rivals of a branch, which may be nil, with a time. For asksAll, see mayHaveResultBefore.
func (ds *durableState) rivalsAt(in *branch, at time.Time, asksAll bool) (worst rivalry) {
	for b := in; b != nil; b = b.parent {
		for _, rival := range b.siblings {
			if rival != b && !rival.hadLost && rival.returned == 0 {
				worst = max(worst, ds.branchAt(rival, at, asksAll))
			}
		}
	}
	return worst
}

func (ds *durableState) branchAt(b *branch, at time.Time, asksAll bool) rivalry {
	waiting := 0
	for _, w := range ds.waiters {
		if !b.contains(w.branch) {
			continue
		}
		if end := w.raceTime(); !end.IsZero() && end.Before(at) || ds.hasSignalBefore(w, at) {
			return rivalIsEarlier
		}
		waiting++
	}

	for _, x := range ds.run.plans {
		if d := x.drive; d != nil && !d.settledOnce && b.contains(d.durable.branch) {
			if d.mayHaveResultBefore(at, asksAll) {
				return rivalIsEarlier
			}
			waiting++
		}
	}

	if waiting == 0 || waiting < b.open {
		return rivalIsBusy
	}
	return rivalsAreLater
}

// hasSignalBefore reports whether a wait is about to take a signal that has arrived before a time.
func (ds *durableState) hasSignalBefore(w *waiter, at time.Time) bool {
	return slices.ContainsFunc(ds.Signals, func(s journal.Signal) bool {
		return s.At != 0 && time.UnixMilli(s.At).Before(at) && w.wants(&s)
	})
}

// hasBusyBranch reports whether a branch of First is between two calls while a rival waits. A suspended run would
// never make the next one.
func (ds *durableState) hasBusyBranch() bool {
	hasBusyRival := func(in *branch) bool { return ds.rivalsAt(in, time.Time{}, false) == rivalIsBusy }
	return slices.ContainsFunc(ds.waiters, func(w *waiter) bool { return hasBusyRival(w.branch) }) ||
		slices.ContainsFunc(ds.run.plans, func(x runPlan) bool { return !x.drive.settledOnce && hasBusyRival(x.drive.durable.branch) })
}

// raceTime is end for a comparison with rivals. A SleepUntil that begins after its time still counts from that time.
func (w *waiter) raceTime() time.Time {
	if end := w.end(); w.wanted.IsZero() || end.Before(w.wanted) {
		return end
	}
	return w.wanted
}

// awaitRivals delays the end of a wait whose time is over, until nothing else can have come first. It returns the error of
// ctx if that ends meanwhile. It locks the run itself.
func (ds *durableState) awaitRivals(ctx context.Context, w *waiter) error {
	for {
		ds.run.mu.Lock()
		ds.lastActive = time.Now() // a suspension would begin the wait again
		mayEnd := ds.mayEndWait(w)
		needsSignals := mayEnd && ds.mayLackSignals(w)
		ds.run.mu.Unlock()

		switch {
		case needsSignals:
			ds.fetchSignals(w)
			continue
		case mayEnd:
			return nil
		}

		select {
		case <-time.After(rivalsInterval):
		case <-w.ready:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		}
	}
}

// mayEndWait reports whether the rivals of a wait let it end.
func (ds *durableState) mayEndWait(w *waiter) bool {
	if w.branch == nil || ds.stopErr != nil || w.branch.hasLost() {
		return true
	}

	ds.offerSignals()
	return ds.hasTurn(w.branch, w.raceTime(), true, &w.busySince)
}

// mayLackSignals reports whether a signal that would decide a wait may be on its way from the ledger.
func (ds *durableState) mayLackSignals(w *waiter) bool {
	if ds.Flush == nil || ds.stopErr != nil || ds.released || !ds.signalsFetchedAt.Before(w.end()) || w.branch.hasLost() {
		return false
	}
	return slices.Contains(ds.waiters, w) && slices.ContainsFunc(ds.waiters, func(other *waiter) bool {
		return len(other.names) > 0 && (other == w || w.branch != nil && other.branch != nil)
	})
}

// mayLackSignalsOfRace reports whether a signal for a branch may have arrived before a time, and be on its way from the ledger.
func (ds *durableState) mayLackSignalsOfRace(at time.Time) bool {
	return ds.Flush != nil && ds.signalsFetchedAt.Before(at) &&
		slices.ContainsFunc(ds.waiters, func(w *waiter) bool { return len(w.names) > 0 && w.branch != nil })
}

// fetchSignals waits until the signals that the ledger has accepted so far are delivered, or w is over. It locks the run itself.
func (ds *durableState) fetchSignals(w *waiter) {
	fetched := make(chan struct{})
	ds.run.mu.Lock()
	at := laterOf(ds.run.host.Clock(), w.end()) // the estimate of the hub's clock may have gone back
	if ds.Flush == nil || ds.stopErr != nil || ds.released {
		ds.run.mu.Unlock()
		return
	}
	ds.Flush(func(err error) {
		if err != nil {
			ds.stop(fmt.Errorf("%w: this node's entry was refused: %w", fault.ErrSuspended, err))
		}
		close(fetched)
	})
	ds.run.mu.Unlock()

	select {
	case <-fetched:
		ds.run.mu.Lock()
		ds.signalsFetchedAt = laterOf(ds.signalsFetchedAt, at)
		ds.run.mu.Unlock()
	case <-w.ready:
	}
}

// setCutoff determines which signals are too late for a wait that has no result yet.
func (ds *durableState) setCutoff(ctx context.Context, w *waiter, q *SignalQuery) {
	now := ds.run.host.Clock()
	if q.Limited && w.givesUp.IsZero() {
		w.isCancelled = false // it may drain the signals of a cancelled run

		// The call does not wait. A limit that was computed as the time left says how long ago the wait was to end.
		if q.Within < 0 {
			w.cutoff = now.Add(q.Within)
		}
		return
	}

	w.cutoff = w.end()
	if at, limited := ctx.Deadline(); limited && w.deadline.IsZero() { // it is the run's Timeout
		if ofRun := now.Add(time.Until(at)); w.cutoff.IsZero() || ofRun.Before(w.cutoff) {
			w.cutoff = ofRun
		}
	}
}

// isInTime reports whether a signal has arrived before the wait ended.
func (w *waiter) isInTime(s *journal.Signal) bool {
	return !(s.AfterCancel && w.isCancelled) && (w.cutoff.IsZero() || !s.ArrivedAfter(w.cutoff))
}

// wants reports whether a wait takes a signal once that has its turn.
func (w *waiter) wants(s *journal.Signal) bool {
	return slices.Contains(w.names, s.Name) && w.isInTime(s) && w.branch.mayTakeSignal()
}

// mayTake reports whether a blocked wait may take a signal now. If the signal is only held back, it is offered again soon.
func (ds *durableState) mayTake(w *waiter, s *journal.Signal) bool {
	if !w.wants(s) {
		return false
	}
	if w.branch == nil || s.At == 0 || ds.hasTurn(w.branch, time.UnixMilli(s.At), true, &w.busySince) {
		return true
	}

	ds.lastActive = time.Now()
	if !ds.offersSoon {
		ds.offersSoon = true
		time.AfterFunc(rivalsInterval, func() {
			ds.run.mu.Lock()
			defer ds.run.mu.Unlock()
			ds.offersSoon = false
			ds.offerSignals()
		})
	}
	return false
}

// hasTurn reports whether a branch may act on what has happened at a time. It keeps in busySince how long only a busy
// rival has prevented that, and parks the run after rivalsPatience. If the run is adopted, the rival loses instead.
func (ds *durableState) hasTurn(in *branch, at time.Time, asksAll bool, busySince *time.Time) bool {
	rivals := ds.rivalsAt(in, at, asksAll)
	switch {
	case rivals == rivalsAreLater:
		return true
	case rivals == rivalIsEarlier:
		*busySince = time.Time{}
		return false
	case busySince.IsZero(), ds.busy > 0, ds.hasUnstored(): // the rival may be waiting for the replay or the ledger
		*busySince = time.Now()
		return false
	case time.Since(*busySince) < rivalsPatience:
		return false
	case ds.Adopt:
		return true
	}

	*busySince = time.Time{}
	go ds.parkForBusyRival() // the caller may be ranging over the waiters
	return false
}

// parkForBusyRival locks the run itself.
func (ds *durableState) parkForBusyRival() {
	ds.run.mu.Lock()
	if !ds.released {
		_ = ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: fmt.Sprintf(
			"a branch of Run.First in run %s has made no call for %v, and may have come before a rival that is ready: "+
				"keep slow work in steps, and adopt the run to let the rival continue", ds.run.id, rivalsPatience)})
	}
	ds.run.mu.Unlock()
	_ = ds.cancelIfStopped()
}

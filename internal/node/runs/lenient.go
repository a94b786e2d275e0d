package runs

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A replay is lenient if an earlier release has written the journal, or once the handler is known to differ and the run
// must go on all the same: see stall.go. Results then return in any order, and only plans must be reached. A call that
// has no equal record waits until the other goroutines have claimed theirs, and then is taken for the next record of its
// kind.

// A goroutine waits for the others until the handler has made no progress for seekRounds times seekInterval.
const (
	seekInterval    = 100 * time.Millisecond
	seekRounds      = 20
	laterSeekRounds = 2 // see hasSoughtEnough
)

// findPlanLeniently is findPlan for an unnamed plan that has no equal record so far. quiet is the number of rounds for
// which the handler is known to have made no progress.
func (ds *durableState) findPlanLeniently(m *journal.CurrentPlan, p *Plan, quiet int) (*journal.PlanHistory, error) {
	for ds.stopErr == nil {
		if err := ds.checkPlanPairs(m); err != nil {
			return nil, err
		}

		switch next := slices.IndexFunc(ds.past.Plans, func(x *journal.PlanHistory) bool { return isUnclaimedUnnamed(x) && x.IsAwaited() }); {
		case next < 0:
			return nil, nil
		case !ds.hasSoughtEnough(&ds.past.Plans[next].Call, quiet), ds.past.Plans[next].Comparing:
		case ds.passOver(ds.past.Plans[next], m):
			return nil, nil
		default: // no other goroutine claims it: the handler has changed
			return ds.past.Plans[next], ds.claimOrPark(ds.past.Plans[next], m, p)
		}

		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
	}
	return nil, ds.stopErr
}

// findSleepLeniently claims the recorded sleep for one of length d that has no equal record, or returns nil if the
// sleep is new.
func (ds *durableState) findSleepLeniently(d time.Duration) (n *journal.SleepCall) {
	if ds.replay.adoption.drops {
		return ds.replay.claimChangedSleep()
	}

	ds.busy++
	ds.updateSuspendTimer()
	defer func() {
		ds.busy--
		ds.updateSuspendTimer()
	}()

	for quiet := 0; ds.stopErr == nil && ds.past.NextSleep() != nil; {
		n = ds.past.SleepOfAbout(d)
		switch {
		case n != nil:
		case quiet == seekRounds/2: // by now the calls with matching durations have claimed theirs
			n = ds.past.SleepUntilAbout(ds.run.host.Clock().Add(d))
		case ds.hasSoughtEnough(&ds.past.NextSleep().Call, quiet): // no other goroutine claims it: the duration has changed
			n = ds.past.NextSleep()
		}
		if n != nil {
			ds.replay.claim(&n.Call)
			return n
		}

		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
	}
	return nil
}

// findRaiseLeniently is claimRaise for a call that has no equal record. quiet is as for findPlanLeniently.
func (ds *durableState) findRaiseLeniently(x *Raise, quiet int) (*journal.RaiseCall, error) {
	for ds.stopErr == nil {
		if err := ds.checkRaisePairs(x); err != nil {
			return nil, err
		}

		switch others := ds.past.Raises(x.Event); {
		case len(others) == 0:
			return nil, nil
		case !ds.hasSoughtEnough(&others[0].Call, quiet):
		case ds.run.cancelled: // a cancellation ends a parked run
			return nil, fmt.Errorf("%w: the raise of %s is another than the one that the journal has", fault.ErrCancelled, x.Event)
		case ds.Adopt:
			adopted := others[0]
			ds.past.ReplaceRaise(x.Event, adopted, x.Options, x.Input)
			ds.replay.claim(&adopted.Call)
			ds.unit.Add(adopted.Record(x.Event))
			ds.flush(time.Now())
			return adopted, nil
		default:
			return nil, ds.parkForRaise(x.Event)
		}

		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
	}
	return nil, ds.stopErr
}

// hasSoughtEnough reports whether a call that has waited for quiet rounds may be taken for the recorded call c.
func (ds *durableState) hasSoughtEnough(c *journal.Call, quiet int) bool {
	a := &ds.replay.adoption
	if quiet >= seekRounds {
		a.hasWaited = ds.Adopt
		return true
	}

	// An adoption waits in full only once. All goroutines have come as far as they can by then, and a record can belong
	// to another one only if calls like it have overlapped.
	overlaps := func(other *journal.Call) bool {
		return other != c && other.Kind == c.Kind && other.Begin < cmp.Or(c.End, math.MaxInt) && c.Begin < cmp.Or(other.End, math.MaxInt)
	}
	return a.hasWaited && (quiet >= laterSeekRounds || ds.past.WasExact() && !slices.ContainsFunc(ds.past.Calls, overlaps))
}

// awaitProgress waits up to seekInterval, with the run unlocked, and reports whether the run changed meanwhile.
func (ds *durableState) awaitProgress() bool {
	c := ds.run.nextChange()
	ds.seekers++
	ds.run.mu.Unlock()
	defer func() {
		ds.run.mu.Lock()
		ds.seekers--
	}()

	t := time.NewTimer(seekInterval)
	defer t.Stop()
	select {
	case <-c:
		return true
	case <-t.C:
		return false
	}
}

// notifyProgress wakes the goroutines in awaitProgress.
func (ds *durableState) notifyProgress() {
	if ds.seekers > 0 {
		ds.run.markChanged()
	}
}

// markExact adds the record that makes the next owner's replay exact. A new journal gets it with its first entry, and a
// lenient one as soon as the handler has reached all its plans. The journal of an earlier release never does.
func (ds *durableState) markExact() {
	switch {
	case ds.markedExact, !ds.resumed && ds.unit.Empty():
		return
	case !ds.resumed:
		ds.markedExact = true
		ds.unit.Add(journal.FirstRecord(!ds.mayPassToEarlierRelease()))
		return
	case !ds.replay.lenient, !ds.past.WasExact(), slices.ContainsFunc(ds.past.Plans, (*journal.PlanHistory).IsAwaited):
		return
	}

	ds.markedExact = true
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.ExactValue})
}

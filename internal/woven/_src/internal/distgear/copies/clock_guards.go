package copies

// This file reports clocks that make a stored time mean something else in this copy than in the others.
//
// Go measures the age of a time by the monotonic clock, and a copy ties that to its wall clock once, at its start.
// It does not follow when the wall clock is set. Back it cannot go, and one wrong step forward would expire all
// sessions and timeouts, which Go's monotonic clock exists to prevent.

import (
	"internal/distgear/lite"
	"runtime"
)

// toleratedError is the difference between two clocks of one machine that a copy does not report.
const toleratedError = 2000 * millisecond

// mostSkew is how far a copy moves its clock to that of another. One that is far off must not expire all sessions.
const mostSkew = 10_000 * millisecond

// A clockWatch reports each kind of wrong clock once.
type clockWatch struct {
	movedBy int64 // by FollowClock, in all

	saidWasSet, saidIsBehind bool
}

var clocks clockWatch

// readClock returns the time of the monotonic clock, as package time has it.
func readClock() int64 { return runtime.DGNow() - *runtime.DGClockStart }

// sayIfSet is a part of Watch.
func (w *clockWatch) sayIfSet() {
	// The process may stand still between two readings.
	clock, wall := readClock(), runtime.DGWallTime()
	if w.saidWasSet || readClock()-clock > toleratedError/2 {
		return
	}

	// The other copies may have moved this one's clock, either away from its wall clock or to the right time.
	if off := distance(clock, wall); off > toleratedError && distance(clock-w.movedBy, wall) > toleratedError {
		w.saidWasSet = true
		warnOnce("the clock of this machine was set, or the machine was suspended, since this copy started. The copy keeps its former time, " +
			"which is off by " + inSeconds(off) + ", and so are the ages of the times that it shares; restart it")
	}
}

// FollowClock keeps time from running backwards between copies. The hub sends the latest clock that any commit has had.
func (*server) FollowClock(latest int64) {
	switch behind := latest - readClock(); {
	case behind <= 0:
	case behind < mostSkew:
		*runtime.DGClockStart -= behind
		clocks.movedBy += behind
	case !clocks.saidIsBehind:
		clocks.saidIsBehind = true
		warnOnce("a copy of this state has had a clock that is " + inSeconds(behind) + " ahead of this copy's, so the two disagree on the age of " +
			"stored times; synchronise the clocks of the machines, and restart the copies whose clock was wrong")
	}
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

func inSeconds(duration int64) string {
	const second = 1000 * millisecond
	return lite.Decimal(int((duration+second/2)/second)) + " s"
}

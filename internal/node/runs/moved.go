package runs

import (
	"math"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A wait for a signal that has not ended has no record but its deadline. So a deploy may insert a step, a sleep or another wait
// before it, which must not use up its time. Other goroutines may make later calls all the time. But if the goroutine of the
// wait has made a call that began after the deadline was recorded, the wait has moved, and its time begins again.

// newCall is the position of a call that is not in the journal.
const newCall journal.Position = math.MaxInt - 1

// noteCallAt notes that the calling goroutine makes a call that may take time, and that has begun at a position.
func (ds *durableState) noteCallAt(begin journal.Position) {
	if begin < ds.past.FirstOpenDeadline() { // goroutineID is slow
		return
	}

	if ds.latestCalls == nil {
		ds.latestCalls = map[string]journal.Position{}
	}
	id := goroutineID()
	ds.latestCalls[id] = max(ds.latestCalls[id], begin)
}

// latestCall returns the highest position that noteCallAt has kept for the calling goroutine, or 0. ds may be nil.
func (ds *durableState) latestCall() journal.Position {
	if ds == nil || ds.latestCalls == nil {
		return 0
	}
	return ds.latestCalls[goroutineID()]
}

// hasMoved reports whether the deadline that the journal has just given to a wait without a result is from before an
// earlier call of its goroutine.
func (ds *durableState) hasMoved(call string) bool {
	return ds.past.IsOpenDeadlineBefore(call, ds.latestCall())
}

// inheritCalls lets the calling goroutine continue one whose latestCall is given. It locks the run.
func (r *Run) inheritCalls(latest journal.Position) {
	if latest == 0 {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.durable.noteCallAt(latest)
}

package copies

// This file keeps the end of a sleeper's wait, for the goroutine that an heir starts in its place.
//
// The runtime cannot tell which timer is that wait. The goroutine may first make a context with a timeout, or select
// between two timers, and any library that it calls may set some. So the duty has the ends of all timers up to the act.

import (
	"internal/distgear/member"
	"runtime"
)

// A storedWait is a sleep or a timer of a sleeper. The state knows it by its name and those of its fields.
type storedWait struct {
	Due, Length int64
	HasChannel  bool // or is a sleep; any other is likely to be the timeout of a context
}

// mostWaits is the number of waits that a duty stores. It keeps the longest.
const mostWaits = 8

// keepEndOfSleep returns the time of readClock at which a wait of the job's sleeper is to end.
func (j *job) keepEndOfSleep(w storedWait) int64 {
	d := j.duties[0]
	i := j.findStored(w)
	if i < 0 {
		j.storeWait(w)
		return w.Due
	}
	j.hasSet[i] = true

	// The timeout of a request that precedes the sleep has run out long ago, and the request is being repeated.
	stored := d.Waits[i]
	if longest := d.Waits[extremeWait(d.Waits, +1)]; !stored.HasChannel && stored.Due <= readClock() && stored.Length < longest.Length {
		return w.Due
	}
	d.Due = stored.Due
	return d.Due
}

// findStored returns the index of the stored wait that an inherited goroutine repeats, or -1. Its length tells best, and
// for a wait until some time its end. Only its order is left if the length is random, or another build has changed it.
func (j *job) findStored(w storedWait) int {
	isNear := func(a, b int64) bool { return max(a-b, b-a) <= sameWait }

	found := -1
	for i, stored := range j.duties[0].Waits {
		switch {
		case j.hasSet[i]:
		case isNear(stored.Length, w.Length), isNear(stored.Due, w.Due):
			return i
		case found < 0 && stored.HasChannel == w.HasChannel:
			found = i
		}
	}
	return found
}

// storeWait adds a new wait to the job's duty, unless it belongs to the act: an heir must give that a new timeout.
func (j *job) storeWait(w storedWait) {
	d := j.duties[0]
	isOfAct := d.HasBegun
	for i, stored := range d.Waits {
		isOfAct = isOfAct || j.hasSet[i] && stored.Due <= readClock() && stored.Length >= w.Length
	}
	if isOfAct {
		runtime.DGDebtsOfCaller().Waiter = nil
		return
	}

	// The stored list is shared, and a write to it would count as a change of the state.
	waits, i := append([]storedWait(nil), d.Waits...), len(d.Waits)
	if i < mostWaits {
		waits = append(waits, w)
	} else if i = extremeWait(waits, -1); waits[i].Length < w.Length {
		waits[i] = w
	} else {
		return
	}

	d.Waits, d.Due, j.hasSet[i] = waits, w.Due, true
	d.save()
}

// extremeWait returns the index of the longest wait for the sign +1, and of the shortest for -1.
func extremeWait(waits []storedWait, sign int64) (index int) {
	for i, w := range waits {
		if sign*w.Length > sign*waits[index].Length {
			index = i
		}
	}
	return index
}

// beginSleep precedes the first wait of a goroutine that then acts once.
func (d *duty) beginSleep() {
	// What the goroutine has written so far, such as the field that keeps its timer, is no part of its act.
	if !runtime.DGHoldsSharedLock() {
		member.FinishStep()
	}
	d.begin()

	// A copy that drains leaves the rest to its heir.
	if d.table != nil {
		runtime.DGEndWork()
	}
}

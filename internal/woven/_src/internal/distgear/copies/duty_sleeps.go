package copies

// This file keeps the end of a sleeper's wait, for the goroutine that an heir starts in its place.
//
// The runtime cannot tell which timer is that wait. The goroutine may first make a context with a timeout, or select
// between two timers, and any library that it calls may set some. So the duty has the ends of all timers up to the act.

import (
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/stringslite"
	"runtime"
)

// A storedWait is a sleep or a timer of a sleeper. The state knows it by its name and those of its fields.
type storedWait struct {
	Due, Length int64
	Caller      uint64 // see callerOfTimer

	// HasChannel is also set for a sleep. A timer without a channel is likely to be the timeout of a context.
	HasChannel bool
}

const (
	// mostWaits is the number of waits that a duty stores. It keeps the longest.
	mostWaits = 8

	// longestTimeout is the longest timer that counts as a timeout of the act when an earlier wait has ended.
	longestTimeout = 300_000 * millisecond
)

// keepEndOfSleep returns the time of readClock at which a wait of the job's sleeper is to end.
func (j *job) keepEndOfSleep(w storedWait) int64 {
	d := j.duties[0]
	if d.HasBegun {
		runtime.DGDebtsOfCaller().Waiter = nil
		return w.Due
	}

	w.Caller = callerOfTimer()
	i := j.findStored(w)
	if i < 0 {
		if !j.isTimeoutOfAct(w) {
			j.storeWait(w)
		} else if d.isInherited {
			warnOfRestartedSleep(w)
		}
		return w.Due
	}
	j.hasSet[i] = true

	// A context that has run out beside another wait was probably that of a request, which is being repeated. Each heir
	// gives it a new timeout.
	stored := d.Waits[i]
	for _, other := range d.Waits {
		if !stored.HasChannel && stored.Due <= readClock() && (other.HasChannel || other.Length > stored.Length) {
			return w.Due
		}
	}
	return stored.Due
}

// isTimeoutOfAct reports whether the goroutine seems to have slept already. An heir must not find such a timeout run out.
// The wait that has ended may also have been a library's, so a long one behind it is still taken for the sleep.
func (j *job) isTimeoutOfAct(w storedWait) bool {
	for i, earlier := range j.duties[0].Waits {
		longest := earlier.Length
		if earlier.HasChannel {
			longest = max(longest, longestTimeout)
		}
		if j.hasSet[i] && earlier.Due <= readClock() && w.Length <= longest {
			return true
		}
	}
	return false
}

// warnOfRestartedSleep is for a wait of an inherited goroutine that was taken for a timeout. If the program itself sleeps or
// sets a timer there, the dead copy may have been in the middle of that wait.
func warnOfRestartedSleep(w storedWait) {
	const shortest = 1000 * millisecond
	if !w.HasChannel || w.Length < shortest {
		return
	}

	for _, pc := range readCallers() {
		if image.FirstInProgram([]uintptr{pc}) != 0 {
			warnOnce("inherited work starts its wait in " + image.Describe(pc) + " from the beginning, because a wait of at most five minutes " +
				"that follows another counts as a timeout. If it is a deadline, store that in the state, or use a single sleep")
			return
		}
		if !hasAnyPrefix(image.FrameAt(pc).Function, "runtime.", "time.", "internal/") {
			return
		}
	}
}

// callerOfTimer returns a hash of the declaration that sets a timer. Lines and the numbers of literals differ between builds.
func callerOfTimer() uint64 {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		frame, more := frames.Next()
		pkg, _, _ := stringslite.Cut(frame.Function, ".")
		if !more || pkg != "runtime" && pkg != "time" && pkg != "context" && !stringslite.HasPrefix(pkg, "internal/") {
			declaration, _, _ := stringslite.Cut(frame.Function, ".func")
			return hashOfDigest(digestOf(declaration))
		}
	}
}

// findStored returns the index of the stored wait that an inherited goroutine repeats, or -1. The length tells best, and
// for a wait until some time the end. Only the caller is left if the length is random, or another build has changed it.
func (j *job) findStored(w storedWait) int {
	distance := func(a, b int64) int64 { return max(a-b, b-a) }

	waits, nearest := j.duties[0].Waits, -1
	for i, stored := range waits {
		switch {
		case j.hasSet[i] || stored.HasChannel != w.HasChannel:
		case min(distance(stored.Length, w.Length), distance(stored.Due, w.Due)) <= sameWait:
			return i
		case stored.Caller == w.Caller && (nearest < 0 || distance(stored.Length, w.Length) < distance(waits[nearest].Length, w.Length)):
			nearest = i
		}
	}
	return nearest
}

// storeWait adds a new wait to the job's duty.
func (j *job) storeWait(w storedWait) {
	// The stored list is shared, and a write to it would count as a change of the state.
	d := j.duties[0]
	waits, place := append([]storedWait(nil), d.Waits...), len(d.Waits)
	if place < mostWaits {
		waits = append(waits, w)
	} else {
		place = shortestWait(waits)
		if waits[place].Length >= w.Length {
			return
		}
		waits[place] = w
	}
	d.Waits, j.hasSet[place] = waits, true

	// An heir orders the sleepers by the first end that is likely to wake each.
	wakes := w
	for _, other := range waits {
		if other.HasChannel && other.Due > readClock() && (!wakes.HasChannel || other.Due < wakes.Due) {
			wakes = other
		}
	}
	d.Due = wakes.Due
	d.save()
}

func shortestWait(waits []storedWait) (index int) {
	for i, w := range waits {
		if w.Length < waits[index].Length {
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

package member

// This file decides when the process sends. What another process is known to wait for goes at
// once; all else waits for an idle processor or a deadline, and so travels in batches.

import "runtime"

const (
	// soon and eventually bound the delay of a commit while all processors are busy.
	soon       = 5 * millisecond
	eventually = 25 * millisecond

	panicHold = 100 * millisecond
)

var schedule struct {
	now      bool  // service must run before the lock is released
	deadline int64 // when the link's goroutine wakes; 0: never

	commitAt       int64 // 0: no commit is due
	commitWhenIdle bool

	heldUntil int64 // see holdForPanic
}

func serviceNow() { schedule.now = true }

func commitNow() { schedule.now, schedule.commitAt = true, 1 }

// commitWithin asks for a commit after a delay at the latest.
func commitWithin(delay int64) {
	if at := runtime.DGNow() + delay; schedule.commitAt == 0 || at < schedule.commitAt {
		schedule.commitAt = at
		wakeAt(at)
	}
}

// commitWhenIdle is commitWithin, and commits earlier if a processor has nothing to do.
func commitWhenIdle(delay int64) {
	commitWithin(delay)
	schedule.commitWhenIdle = true
	runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
}

// wakeAt makes the link's goroutine call service at a time, or earlier.
func wakeAt(at int64) {
	if schedule.deadline == 0 || at < schedule.deadline {
		schedule.deadline = at
		runtime.DGWakeLinkAt(at)
	}
}

// holdForPanic holds back what the deferred calls of a panic release, until it is recovered. With
// "defer wg.Done()" main would otherwise return before the panic has ended the program.
func holdForPanic() {
	if schedule.heldUntil == 0 && !isHome() {
		schedule.heldUntil = runtime.DGNow() + panicHold
	}
}

// A moment is what service knows about the process. Only the link's goroutine ever finds it idle.
type moment struct {
	now               int64
	someIdle, allIdle bool
}

// service sends what is due, and arranges to be called again for the rest.
func service(onLink bool) {
	if !joined {
		return
	}
	m := moment{now: runtime.DGNow()}
	if _, any := runtime.DGPanicking(); any && m.now < schedule.heldUntil {
		wakeAt(m.now + millisecond)
		return
	}
	schedule.heldUntil = 0
	if onLink {
		servePaging(m.now)
	}
	if advanceCollection(onLink) {
		write()
		return
	}

	if onLink {
		m.someIdle, m.allIdle = runtime.DGIdle()
		placeWaitingTasks(&m)
	}
	makeOffers(m)
	releaseTokens(m)
	if schedule.commitAt != 0 && (schedule.commitAt <= m.now || schedule.commitWhenIdle && m.someIdle) {
		commit()
	}
	requestTokens()
	if onLink {
		announceIdleness(m)
		dropUnusedTwins(m.now)
		leaveIfPossible()
	}
	schedule.now = false
	write()

	if schedule.commitAt != 0 {
		wakeAt(schedule.commitAt)
	}
	if schedule.commitWhenIdle {
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}

// hasWork reports whether the process is going to act although its goroutines are blocked.
func hasWork() bool {
	return schedule.now || storeIsBusy() || schedule.commitAt != 0 || len(link.inbox) > 0 || isHome() && image.shared && collection.Requested ||
		len(recalledTokens)+len(wantedTokens)+len(offeringChannels)+len(waitingSites) > 0
}

package member

// This file decides when the process sends. What another process is known to wait for goes at
// once; all else waits for an idle processor or a deadline, and so travels in batches.

import (
	"internal/distgear/pacer"
	"internal/distgear/placement"
	"runtime"
)

const (
	// soon and eventually bound the delay of a commit while all processors are busy.
	soon       = 5 * millisecond
	eventually = 25 * millisecond

	panicHold = 100 * millisecond

	// atOnce is the time of a commit that another process waits for. It is long past.
	atOnce = 1
)

// commitShare paces the commits of postponeCostlyCommit.
var commitShare = pacer.Share{Parts: 16, LongestGap: 2000 * millisecond}

// A serviceSchedule says when service has to run next, and when it has to commit. Whenever the lock is free,
// commitWhenIdle implies that a commit is due. Only a commit and postponeCostlyCommit make commitAt later.
type serviceSchedule struct {
	now      bool  // service must run before the lock is released
	deadline int64 // when the link's goroutine wakes; 0: never

	commitAt       int64 // 0: no commit is due
	commitWhenIdle bool
	committedAt    int64 // when service last did
	latestCost     int64 // at home, of the objects in the last such commit that was not urgent

	heldUntil int64 // see holdForPanic
}

var schedule serviceSchedule

// isUrgent reports whether commitNow was called since the last commit.
func (s *serviceSchedule) isUrgent() bool { return s.commitAt == atOnce }

// serviceNow has service run when the lock is released.
func serviceNow() { schedule.now = true }

// commitNow asks for a commit when the lock is released.
func commitNow() {
	schedule.now = true
	schedule.commitAt = atOnce
}

// commitForWaiters is commitNow for a change that only goroutines of other processes could be waiting for.
func commitForWaiters() {
	if atHome && occupants.membersAreEmpty() {
		commitWithin(soon)
	} else {
		commitNow()
	}
}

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
	if schedule.heldUntil == 0 && !atHome {
		schedule.heldUntil = runtime.DGNow() + panicHold
	}
}

// A moment is what service knows about the process. Only the link's goroutine ever finds it idle.
type moment struct {
	now               int64
	someIdle, allIdle bool
}

// service sends what is due, and arranges to be called again for the rest. It keeps the lock. It runs
// on the link's goroutine after each batch of messages, and on any other that releases the lock after
// serviceNow: waking the link's goroutine would delay every hand-over.
func service(onLink bool) {
	assertLockHeld()
	if !joined {
		return
	}
	m := moment{now: runtime.DGNow()}

	if _, panicking := runtime.DGPanicking(); panicking && m.now < schedule.heldUntil {
		wakeAt(m.now + millisecond)
		return
	}
	schedule.heldUntil = 0

	role.serve(m, onLink)
	schedule.now = false
	write()

	if schedule.commitAt != 0 {
		wakeAt(schedule.commitAt)
	}
	if schedule.commitWhenIdle {
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}

// postponeCostlyCommit is for a busy home that changes shared memory. A commit that no process is known to wait for would
// send those writes, and all that they lead to, again and again. So such commits get only a share of home's time, and none
// while the members have no goroutines.
func postponeCostlyCommit(m moment) {
	if books.lastPlaced == nil || schedule.isUrgent() || !commitIsDue(m) {
		return
	}

	// The hub finds a deadlock only after the commit.
	since := m.now - schedule.committedAt
	mayBeStuck := m.allIdle && since >= commitShare.LongestGap
	if occupants.membersAreEmpty() && collection.stage == notCollecting && !mayBeStuck {
		schedule.commitAt, schedule.commitWhenIdle = m.now+eventually, false
		return
	}

	pause := commitShare.Gap(max(placement.CostOfSharing(0, changedBytes()), schedule.latestCost))
	if pause > eventually && since < pause && !m.someIdle {
		schedule.commitAt, schedule.commitWhenIdle = m.now+eventually, true
	}
}

func commitIsDue(m moment) bool {
	switch {
	case schedule.commitAt == 0:
		return false
	case schedule.commitAt <= m.now:
		return true
	}
	return schedule.commitWhenIdle && m.someIdle
}

// hasWork reports whether the process is going to act although its goroutines are blocked.
func hasWork() bool {
	switch {
	case schedule.now, schedule.commitAt != 0:
		return true // it has something to send
	case !link.inbox.Empty(), Paging.AwaitsStore():
		return true // a message has arrived, or an answer that the hub does not count is on its way
	case bursts.hasDeadline():
		return true // another goroutine may wait for its end
	case collection.stage != notCollecting, collection.next.requested:
		return true // a collection may run finalizers
	}
	return len(tokens.recalled)+len(tokens.wanted)+len(channels.offering) > 0 || placer.HasWaiting() || resting.governor.Rests()
}

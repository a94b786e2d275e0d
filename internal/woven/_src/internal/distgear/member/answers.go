package member

// This file holds back what a copy writes to sockets. Bytes leave only when the hub has confirmed all that the
// copy had finished by then, so no client sees an answer whose cause can be lost. They also leave only while the
// copy's lease holds: after that, others may have taken its locks, and what it has read may be stale.
//
// To wait for the hub in each Unlock would be simpler. But that is a round trip under every lock, where this is
// one for all the answers that are ready together.

import (
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

var answers struct {
	// These count changes: confirmed <= sent <= finished. The hub returns sent as the Count of a Sync.
	finished, sent, confirmed uint64
	waiting                   []*heldAnswer // by ascending need

	// These are read without the lock.
	mustWait        atomic.Bool  // confirmed is behind, or a word is just being changed
	leaseEndsAt     atomic.Int64 // 0: the copy needs no lease
	leaseEndsByWall atomic.Int64
}

type heldAnswer struct {
	needs     uint64
	semaphore uint32
}

// noteChangeForGate counts a change that the next commit carries.
func noteChangeForGate() {
	if runtime.DGIsCopy {
		answers.finished++
		answers.mustWait.Store(true)
	}
}

func holdsLease() bool {
	end, byWall := answers.leaseEndsAt.Load(), answers.leaseEndsByWall.Load()
	return end == 0 || runtime.DGNow() < end && (byWall == 0 || runtime.DGWallTime() < byWall)
}

// BeforeAnswer precedes a copy's write to a socket. The caller does not hold the lock.
func BeforeAnswer() {
	if !runtime.DGStepIsOpen() && !answers.mustWait.Load() && holdsLease() {
		return
	}

	lock()
	if !runtime.DGHoldsSharedLock() || runtime.DGStepIsOpen() && splitsSection(true) {
		finishStep()
	}
	awaitConfirmation()
	unlock()
}

// awaitConfirmation releases the lock, and waits until the hub has all finished steps and the lease holds.
func awaitConfirmation() {
	if answers.confirmed == answers.finished && holdsLease() {
		return
	}

	held := &heldAnswer{needs: answers.finished}
	answers.waiting = append(answers.waiting, held)
	commitForAnswers()
	park(&held.semaphore)
}

// commitForAnswers keeps one commit under way. The answers that become ready meanwhile share the next.
func commitForAnswers() {
	a := &answers
	if len(a.waiting) > 0 && a.sent == a.confirmed && a.sent < a.finished {
		commitNow()
	}
}

// askForConfirmation follows each commit. If no answer waits yet, the next one need not.
func askForConfirmation() {
	if a := &answers; a.sent < a.finished {
		a.sent = a.finished
		send(&protocol.Message{Kind: protocol.Sync, Count: a.sent})
	}
}

// releaseAnswers follows a confirmation or a new lease.
func releaseAnswers() {
	a := &answers
	a.mustWait.Store(a.confirmed < a.finished)
	if holdsLease() {
		a.waiting = filter(a.waiting, func(held *heldAnswer) bool {
			if held.needs > a.confirmed {
				return true
			}
			runtime.DGUnpark(&held.semaphore)
			return false
		})
	}
	commitForAnswers()
}

func renewLease(m *protocol.Message) {
	answers.leaseEndsAt.Store(int64(min(m.Count, 1<<63-1)))
	answers.leaseEndsByWall.Store(int64(m.Key.Object))
	send(m)
	releaseAnswers()
}

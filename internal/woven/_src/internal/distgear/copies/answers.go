package copies

// This file holds back what a copy writes to sockets. Bytes leave only when the hub has confirmed all that the
// copy had finished by then, so no client sees an answer whose cause can be lost. They also leave only while the
// copy's lease holds: after that, others may have taken its locks, and what it has read may be stale.
//
// To wait for the hub in each Unlock would be simpler. But that is a round trip under every lock, where this is
// one for all the answers that are ready together.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

// An answerGate holds back the answers of a copy. Whenever the lock is free, confirmed <= sent <= finished, and
// mustWait is set if confirmed is behind. At most one commit is under way for the answers that wait.
//
// It implements member.Guard, with methods of guards.go, shutdown.go and duties.go.
type answerGate struct {
	// These count changes. The hub returns sent as the Count of a Sync.
	finished, sent, confirmed uint64
	waiting                   []*heldAnswer // by ascending need
	hasRetired                bool          // no change counts any more

	gathering pacer.Gathering // lets the next commit wait for more answers

	// These are read without the lock.
	mustWait        atomic.Bool  // confirmed is behind, or a word is just being changed
	leaseEndsAt     atomic.Int64 // 0: the copy needs no lease
	leaseEndsByWall atomic.Int64
}

var answers answerGate

type heldAnswer struct {
	needs     uint64
	goroutine uint32
	semaphore uint32
	send      func() // unless nil, no goroutine waits
}

// Changed counts a change that the next commit carries.
func (g *answerGate) Changed() {
	if !g.hasRetired {
		g.finished++
		g.mustWait.Store(true)
	}
}

// HoldsAnswerOf implements member.Guard.
func (g *answerGate) HoldsAnswerOf(goroutine uint32) bool {
	for _, held := range g.waiting {
		if held.needs > g.sent && (goroutine == 0 || held.goroutine == goroutine) {
			return true
		}
	}
	return false
}

// GathersAnswers implements member.Guard.
func (g *answerGate) GathersAnswers() bool { return g.gathering.IsRecent(runtime.DGNow()) }

// WarnOfLongTurn implements member.Guard.
func (*answerGate) WarnOfLongTurn(place string) {
	warnOnce("all responses have waited for " + place + ", which has changed the state without a lock in the roots, and has not blocked since. " +
		"Its changes are stored in parts until it blocks; to avoid both, make the change under such a lock")
}

// WarnOfLongHold implements member.Guard.
func (*answerGate) WarnOfLongHold() {
	warnOnce("a goroutine has waited over a second for a lock between two changes that inherit: keeps together. " +
		"This copy stores them apart, so it can leave a stale registration if it dies between them. " +
		"That happens if the lock's holder is slow or lost, or if copies take two locks one after the other in opposite orders; " +
		"use one order or one lock; or set active: one")
}

// ChangingWord holds answers back before the step has ended, because other goroutines load the word without the lock.
func (g *answerGate) ChangingWord(isUnderWay bool) {
	g.mustWait.Store(isUnderWay || g.confirmed < g.finished)
}

func (g *answerGate) holdsLease() bool {
	end, byWall := g.leaseEndsAt.Load(), g.leaseEndsByWall.Load()
	return end == 0 || runtime.DGNow() < end && (byWall == 0 || runtime.DGWallTime() < byWall)
}

// BeforeAnswer precedes a copy's write to a socket. The caller does not hold the lock.
func BeforeAnswer() {
	if !runtime.DGStepIsOpen() && !answers.mustWait.Load() && answers.holdsLease() {
		return
	}

	member.Lock()

	// Within a critical section the step goes on, unless the program itself is answering.
	if !runtime.DGHoldsSharedLock() || runtime.DGTurnIsExposed() || runtime.DGStepIsOpen() && splitsSection(true) {
		member.FinishStep()
	}
	answers.awaitConfirmation()
	member.Unlock()
}

// HasUnconfirmedChanges reports whether AfterConfirmation may have to wait.
func HasUnconfirmedChanges() bool { return answers.mustWait.Load() }

// AfterConfirmation calls f when the hub has all finished steps. Unlike BeforeAnswer it returns at once, and so splits no
// critical section or turn. f runs under the lock. The caller does not hold it.
func AfterConfirmation(f func()) {
	member.Lock()
	defer member.Unlock()
	if answers.confirmed == answers.finished {
		f()
		return
	}
	answers.waiting = append(answers.waiting, &heldAnswer{needs: answers.finished, send: f})
	answers.commitIfIdle()
}

// awaitConfirmation releases the lock, and waits until the hub has all finished steps and the lease holds.
func (g *answerGate) awaitConfirmation() {
	member.EndHold()
	if g.confirmed == g.finished && g.holdsLease() {
		return
	}

	held := &heldAnswer{needs: g.finished, goroutine: runtime.DGGoroutineNumber()}
	g.waiting = append(g.waiting, held)
	g.commitIfIdle()
	member.Park(&held.semaphore)
}

// commitIfIdle keeps one commit under way. The answers that become ready meanwhile share the next.
func (g *answerGate) commitIfIdle() {
	if len(g.waiting) == 0 || g.sent != g.confirmed || g.sent == g.finished {
		return
	}

	if until := g.gathering.WaitsUntil(runtime.DGNow(), len(g.waiting)); until != 0 {
		member.WakeAt(until)
	} else {
		member.CommitNow()
	}
}

// watch ends a gathering whose time is over.
func (g *answerGate) watch() {
	if g.gathering.IsUnderWay() {
		g.commitIfIdle()
	}
}

// Committed asks the hub for a confirmation. If no answer waits yet, the next one need not. A commit that
// could not wait for the exposed turns covers no answer.
func (g *answerGate) Committed() {
	if g.sent < g.finished && member.MayCommit() {
		g.gathering.NoteCommit(runtime.DGNow())
		g.sent = g.finished
		member.Send(&protocol.Message{Kind: protocol.Sync, Count: g.sent})
	}
}

// confirm handles the hub's answer to that.
func (g *answerGate) confirm(count uint64) {
	if g.confirmed = count; g.hasRetired && count == g.finished {
		member.CompleteRetirement()
	}

	held := len(g.waiting)
	g.release()
	if g.confirmed == g.sent {
		g.gathering.NoteConfirmation(runtime.DGNow(), held-len(g.waiting), len(g.waiting))
	}
	g.commitIfIdle()
}

// release follows a confirmation or a new lease.
func (g *answerGate) release() {
	g.mustWait.Store(g.confirmed < g.finished)
	if g.holdsLease() {
		g.waiting = lite.Filter(g.waiting, func(held *heldAnswer) bool {
			if held.needs > g.confirmed {
				return true
			}
			if held.send != nil {
				held.send()
			} else {
				runtime.DGUnpark(&held.semaphore)
			}
			return false
		})
	}
}

// renewLease handles a Lease, and returns it to the launcher as a receipt.
func (g *answerGate) renewLease(m *protocol.Message) {
	g.leaseEndsAt.Store(int64(min(m.Count, 1<<63-1)))
	g.leaseEndsByWall.Store(int64(m.Key.Object))
	m.Body = longLocks.advance()
	member.Send(m)
	g.release()
	g.commitIfIdle()
}

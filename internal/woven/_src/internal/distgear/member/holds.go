package member

// This file lets a copy's commits wait for a single goroutine, which then has a *hold*. A death stores all that the
// goroutine has done during the hold, or none of it. These have one:
//
//   - A goroutine that has taken a value from a shared queue of the one active copy, until it has changed the state. The
//     sender may have told a client that the value is accepted.
//   - A goroutine that has changed the state where it may yet record a duty for that change, until it has.
//   - A goroutine that carries out a duty, from its first change until the duty is removed.
//
// Every answer of the copy waits meanwhile, and no token leaves. So a hold ends when its goroutine blocks, or takes long.

import (
	"internal/distgear/image"
	"runtime"
)

const (
	// holdPatience is how long a commit waits for a goroutine, and dutyPatience if a death would then leave a ghost
	// or half a duty. On a busy machine, a goroutine that has nothing left to do can wait longer than the former.
	holdPatience = 20 * millisecond
	dutyPatience = 200 * millisecond

	// lockPatience replaces both while the goroutine waits for a lock or the hub. That is no fault of its own, and on a busy
	// machine it often takes long. But two copies may wait for each other, and would do so again and again. So a copy that
	// has once waited in vain, while another waited for it, is impatient for a while.
	lockPatience   = 1000 * millisecond
	impatientAfter = 300_000 * millisecond
)

// Hold begins a hold of the calling goroutine. It lasts at least until the end of its critical section, and with
// awaitsChange until it has next changed the state.
func Hold(awaitsChange bool) {
	if !retirement.hasBegun {
		runtime.DGCurrentHolder().Hold(awaitsChange)
	}
}

// HoldForStep lets the next commit have what the calling goroutine has just done together with the step that it is taking.
func HoldForStep() {
	if runtime.DGHoldsSharedLock() {
		runtime.DGMapsOfStep() // opens the step, so that the Unlock ends it
	}
	if runtime.DGStepIsOpen() && !runtime.DGCurrentHolder().Holds() {
		Hold(false)
	}
	endHoldIfDone(false)
}

// noteChangeBy accompanies a change of the state by the calling goroutine, or by an operation for which another one waits.
func noteChangeBy(h runtime.DGHolder) {
	if guard == nil || retirement.hasBegun {
		return
	}

	if h.KeepsWhole() {
		h.HoldForChange()
		guard.ChangedFor(h.Paying())
	}
	if h != runtime.DGCurrentHolder() {
		h.NoteTransfer()
	}

	// An heir that sent the value again would repeat this change.
	if sender := h.TakeSender(); sender != nil {
		guard.ChangedFor(sender)
	}
}

// holdForTaker precedes the removal of a value from the buffer of a channel.
func holdForTaker(c *channel, taker runtime.DGHolder) {
	if runtime.DGHasOneActive && c.layout.size > 0 && !retirement.hasBegun {
		taker.Hold(true)
		taker.NoteTransfer()

		// Other channels mostly carry the messages for one client, which end with its connection anyway.
		if guard.IsOfStartUp(c.object) {
			taker.NoteQueue(c.object.address)
		}
	}
}

func endHoldIfDone(hasChanged bool) {
	if runtime.DGHoldIsDone(hasChanged) {
		runtime.DGCurrentHolder().Release()
		turns.releaseCommit()
	}
}

// EndHold follows the end of a stretch.
func (upperHalf) EndHold() {
	lock()
	endHoldIfDone(false)
	unlock()
}

// EndHold precedes a wait of the calling goroutine.
func EndHold() {
	runtime.DGNoteBlocking()
	if holder := runtime.DGCurrentHolder(); holder.Holds() {
		if holder.HasLoneValue() {
			guard.WarnOfLoneValue(image.DescribeCaller())
		}
		holder.Release()
		turns.releaseCommit()
	}
}

// endSlowHolds is a part of each look at what holds up a commit. gap is the time since the last.
func (b *turnBook) endSlowHolds(gap int64) {
	runtime.DGEachHolder(func(h runtime.DGHolder) {
		if !b.isSlow(h, gap) {
			return
		}
		if h.HasLoneValue() {
			guard.WarnOfLoneValue(image.Describe(h.Start()))
		}
		h.GiveUp()
	})
}

// isSlow reports whether a hold must be given up.
func (b *turnBook) isSlow(h runtime.DGHolder, gap int64) bool {
	age, excused := h.Age(gap)

	// Holds may overlap, so there is also a bound for all together. It must outlast one that waits for a lock.
	patience, patienceForAll := int64(holdPatience), int64(turnPatience)
	if h.RisksDuty() {
		patience, patienceForAll = dutyPatience, 2*lockPatience
	}

	wait, lockHolder := h.Wait()
	awaitsLock := wait == runtime.DGAwaitsMutex || wait == runtime.DGAwaitsReaders
	switch {
	case awaitsLock && b.wakeYielders(lockHolder):
		return false
	case wait == runtime.DGAwaitsMutex && lockHolder != 0 && guard.HoldsAnswerOf(lockHolder):
		return true
	case wait == runtime.DGIsBlocked:
		return age > 2*turnReview // a hold may reach a goroutine just before that is woken

	// The lock's holder may wait for this very commit, as a reader does that writes to a socket.
	case awaitsLock && b.idleFor > patience:
		return true

	// The copy that has the token may have a hold too, and wait for one of ours. The two give up at different times.
	case (awaitsLock || h.AwaitsHub()) && h.HasHalfDone() && b.reviewedAt >= b.impatientUntil:
		h.Excuse(gap)
		return b.hasWaitedInVain(age)
	case (awaitsLock || h.AwaitsHub()) && tokens.areRecalled():
		return !h.HasHalfDone() || age > patience/4+int64(self%4)*patience/8

	case age-excused <= patience && b.heldFor < patienceForAll:
		return false
	}

	// A goroutine is not blamed for the time that a busy machine keeps the processors from this process.
	hasComputed := runtime.DGProcessorTime()-b.computedBefore > patience || b.heldFor > turnPatience/2
	return hasComputed || !h.NeedsOnlyAProcessor()
}

// hasWaitedInVain is isSlow for a goroutine that waits for a lock or the hub, and that a commit would catch half way.
func (b *turnBook) hasWaitedInVain(age int64) bool {
	tokens.admitDeferred()
	if age <= lockPatience+int64(self%4)*lockPatience/4 {
		return false
	}

	// This time must not use up the patience for all holds, or they would be given up just as the hub returns.
	if !b.hub.isThere(b.reviewedAt) {
		b.heldFor = min(b.heldFor, lockPatience)
		return false
	}

	if tokens.areRecalled() {
		b.impatientUntil = b.reviewedAt + impatientAfter
	}
	guard.WarnOfLongHold()
	return true
}

// A hubProbe finds out whether a long wait is for the hub itself. To give a hold up would then gain nothing, since no commit
// can be stored and no answer can leave.
type hubProbe struct {
	answer  *uint32 // a semaphore; nil: no question is open
	askedAt int64
	wasLate bool // the latest answer; a hub that is always slow is there all the same

	// The hub has answered in time until thereUntil. After a late answer, the copies have until quietUntil to catch up.
	thereUntil, quietUntil int64
}

// isThere reports whether the hub has just answered in time. It must be called again and again until it does.
func (p *hubProbe) isThere(now int64) bool {
	const inTime = lockPatience / 2

	if p.answer != nil && *p.answer != 0 {
		p.answer = nil
		if now-p.askedAt <= inTime || p.wasLate {
			p.thereUntil, p.wasLate = now+inTime, false
		} else {
			p.quietUntil, p.wasLate = now+lockPatience, true
		}
	}

	if p.answer == nil && now >= max(p.thereUntil, p.quietUntil) {
		p.answer, p.askedAt = askHub(), now
	}
	return now < p.thereUntil
}

// areRecalled reports whether another process waits for a token of this one.
func (b *tokenBacklog) areRecalled() bool {
	for _, t := range b.recalled {
		if t.recall != 0 {
			return true
		}
	}
	return statistics.isRecalled
}

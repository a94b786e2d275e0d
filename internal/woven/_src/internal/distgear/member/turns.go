package member

// This file keeps the turns of the one active copy whole: see runtime/distgear_turns.go.
//
// A release within a turn, such as the Unlock in a logger, does not end the step. But another goroutine may then see the
// turn's changes, build on them, and answer a client. So the turn is *exposed* from then on, and while any turn is, service
// makes no commit and no answer counts as covered. The next commit then has all of them, with all that followed from them.
//
// Single goroutines hold commits back for other reasons too: see holds.go.
//
// To end the step at each release would need none of this. But an owner that logs between a debit and a credit, and dies,
// would leave the debit. A list of harmless locks would not do either, since every library has its own.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"runtime"
)

const (
	// turnPatience is how long a commit waits for turns that go on. mutexPatience is how long they wait for one that waits
	// for a mutex while nothing else runs, so that its holder is likely to wait for the commit.
	turnPatience  = 500 * millisecond
	mutexPatience = 20 * millisecond

	// turnReview is the time between two looks at the turns that hold up a commit. A longer gap counts as mostGap, because
	// the whole process has stood still then.
	turnReview = millisecond
	mostGap    = 5 * millisecond
)

type exposedTurn struct {
	runtime.DGTurn
	idleFor int64 // how long it has held up a commit while it waited for a mutex, and nothing ran
}

// A yielder is a goroutine that waits for a commit before it begins its next turn.
type yielder struct{ goroutine, semaphore uint32 }

// A turnBook has the exposed turns. A turn is in exposed exactly if the runtime has marked it so. heldSince is not 0 only
// if there is one or a hold, and then a commit is due.
type turnBook struct {
	exposed               []*exposedTurn
	yielders              []*yielder // empty unless heldSince is set
	heldSince, reviewedAt int64
	heldFor               int64 // the sum of the gaps since then
	idleFor               int64 // the part of it in which no goroutine ran, or waited for another copy's lock
	computedBefore        int64 // the process's CPU time then
	impatientUntil        int64 // see lockPatience
	hub                   hubProbe
}

var turns turnBook

// ExposeTurn precedes the first release within a turn.
func (upperHalf) ExposeTurn() {
	lock()
	releaseStep()
	unlock()
}

// releaseStep precedes an operation that may let another goroutine go on. It finishes the step, unless that is a turn.
func releaseStep() {
	switch {
	case !runtime.DGIsInTurn() || retirement.hasBegun:
		finishStep()
	case runtime.DGTurnIsExposed():
	case !stepChangesState():
		finishStep() // it has written only fields that are the copy's own, and answers need not wait
	default:
		turns.exposed = append(turns.exposed, &exposedTurn{DGTurn: runtime.DGExposeTurn()})
		noteChangeForGuard()
	}
}

// endTurn is a part of finishing the calling goroutine's step.
func (b *turnBook) endTurn() {
	if runtime.DGTurnIsExposed() {
		b.keep(func(t *exposedTurn) bool { return !t.IsOfCaller() })
	}
}

func (b *turnBook) keep(stays func(*exposedTurn) bool) {
	b.exposed = lite.Filter(b.exposed, stays)
	b.releaseCommit()
}

// BeforeBlocking follows a goroutine's turn, or its hold. If others still hold a commit back, it waits for
// that. Otherwise the turns of several busy goroutines could overlap for ever.
func (upperHalf) BeforeBlocking() {
	lock()
	defer unlock()

	guard.Blocking()
	EndHold()
	YieldToCommit()
}

// YieldToCommit releases the lock until a commit that is being held back has been made.
func YieldToCommit() {
	if turns.heldSince != 0 && !runtime.DGTurnIsExposed() {
		y := &yielder{goroutine: runtime.DGGoroutineNumber()}
		turns.yielders = append(turns.yielders, y)
		park(&y.semaphore)
	}
}

// wakeYielders wakes the one with a runtime.DGGoroutineNumber, or with 0 all. It reports whether there was any.
func (b *turnBook) wakeYielders(goroutine uint32) (hasWoken bool) {
	b.yielders = lite.Filter(b.yielders, func(y *yielder) bool {
		if goroutine != 0 && y.goroutine != goroutine {
			return true
		}
		hasWoken = true
		runtime.DGUnpark(&y.semaphore)
		return false
	})
	return hasWoken
}

func (b *turnBook) releaseCommit() {
	if !MayCommit() {
		return
	}

	// Even a turn that has undone its changes has counted as one, which some commit must cover.
	if b.heldSince != 0 {
		b.heldSince = 0
		b.wakeYielders(0) // they get the lock behind the commit
		commitNow()
	} else {
		commitWithin(soon)
	}
}

// holdsCommit is for a commit that is due. It reports whether that has to wait, and then postpones it.
func (b *turnBook) holdsCommit(m moment) bool {
	if MayCommit() {
		return false
	}
	if b.heldSince == 0 {
		b.heldSince, b.reviewedAt, b.heldFor, b.idleFor = m.now, m.now, 0, 0
		b.computedBefore, b.hub = runtime.DGProcessorTime(), hubProbe{}
	}

	gap := min(m.now-b.reviewedAt, mostGap)
	b.reviewedAt, b.heldFor = m.now, b.heldFor+gap
	if m.allIdle && locks.waiting == 0 {
		b.idleFor += gap
	}
	b.endSlowHolds(gap)
	b.keep(func(t *exposedTurn) bool { return !t.splitIfStuck(gap, m.allIdle) })
	if MayCommit() {
		return false
	}

	schedule.commitAt, schedule.commitWhenIdle = m.now+turnReview, false
	return true
}

// splitIfStuck moves the changes of a turn so far into the draft if it cannot be expected to end, and reports that.
func (t *exposedTurn) splitIfStuck(gap int64, isIdle bool) bool {
	wait, holder := t.Wait()

	// A yielder may hold the lock that this turn waits for. If the holder is unknown, as with readers, all yielders wake.
	awaitsLock := wait == runtime.DGAwaitsMutex || wait == runtime.DGAwaitsReaders
	if awaitsLock && turns.wakeYielders(holder) {
		return false
	}
	if wait == runtime.DGAwaitsMutex && isIdle {
		t.idleFor += gap
	}

	isBlocked := wait == runtime.DGIsBlocked || t.idleFor > mutexPatience ||
		wait == runtime.DGAwaitsMutex && holder != 0 && guard.HoldsAnswerOf(holder) ||
		wait == runtime.DGAwaitsReaders && guard.HoldsAnswerOf(0)
	if !isBlocked && turns.heldFor < turnPatience {
		return false
	}
	if isBlocked {
		guard.WarnOfSplitTurn(image.Describe(t.Place))
	} else {
		guard.WarnOfLongTurn(image.Describe(t.Place))
	}

	storeStepSoFar(t.DGTurn, !isBlocked)
	guard.Changed()
	return true
}

// storeStepSoFar moves the changes of another goroutine's open step into the draft.
func storeStepSoFar(t runtime.DGTurn, neverBlocks bool) {
	steps.latest, latestChange.object = 0, 0
	if changed := (*mapsOfStep)(t.Split(neverBlocks, encodeMarked)); changed != nil {
		changed.encode()
	}
	fillNewObjects()
	noteSharingByStep()
}

package runtime

// This file notices the turns of the one active copy. A turn is a step with a change that no shared lock guards, as
// that of a goroutine which owns its data. It lasts until the goroutine blocks or writes to a socket, whatever it
// releases meanwhile. member/turns.go holds commits back while other goroutines may have seen a part of one.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgTurn is a part of dgStep.
type dgTurn struct {
	beganAt uintptr // the code of its first change without a shared lock; 0: the step is no turn

	// isExposed is 1 from the turn's first release until its step ends, or until the upper half splits it.
	isExposed uint32

	// neverBlocks makes each release end the step, from a split by DGTurn.Split until the goroutine next blocks.
	neverBlocks bool

	mustYield bool // it has held commits back since it last blocked

	sleepsAt *dgCopyMutex // the mutex for which the goroutine waits, or nil

	stop dgStop // see distgear_pause.go
}

// DGInChangeOfMap stands for the code of a change that would need a walk up the stack to be named.
const DGInChangeOfMap = 1

// DGBeginTurn precedes a change without a shared lock, by the code at pc.
func DGBeginTurn(pc uintptr) { getg().dgBeginTurn(pc) }

func (gp *g) dgBeginTurn(pc uintptr) {
	if turn := &gp.dg.step.turn; DGHasOneActive && turn.beganAt == 0 && !turn.neverBlocks {
		turn.beganAt = pc
	}
}

// DGIsInTurn reports whether a release must not end the goroutine's step. Shutdown code takes no turns, since its first
// change has to be noticed before another goroutine can build on it.
func DGIsInTurn() bool { return getg().dgIsInTurn() }

func (gp *g) dgIsInTurn() bool {
	turn := &gp.dg.step.turn
	return turn.beganAt != 0 && !turn.neverBlocks && !gp.dg.work.isOfShutdown()
}

// dgExposeTurn precedes a release within a turn.
func (gp *g) dgExposeTurn() {
	// The test is an atomic change, so that a split which it has not seen yet finds all writes so far.
	if !atomic.Cas(&gp.dg.step.turn.isExposed, 1, 1) {
		DGUpper.ExposeTurn()
	}
}

// dgEndTurn precedes an operation at which the goroutine may block.
func dgEndTurn() {
	getg().dgNoteOtherWait()
	if gp := getg(); (DGHasOneActive || gp.dg.step.turn.mustYield) && !gp.dg.inside {
		turn := &gp.dg.step.turn
		wasInTurn := turn.beganAt != 0
		turn.beganAt, turn.neverBlocks = 0, false
		if wasInTurn {
			dgEndStep()
		}
		if turn.mustYield && dgCanBlock() {
			turn.mustYield = false
			DGUpper.BeforeBlocking()
		}
		if dgPause.isOn.Load() {
			dgOfferStop()
		}
	}
}

// A DGTurn is the exposed turn of some goroutine. Its methods need the upper half's lock, without which the step
// cannot end.
type DGTurn struct {
	g *g

	// Place is the code of its first change, or else the beginning of its goroutine's function.
	Place uintptr
}

// DGExposeTurn marks the goroutine's turn as exposed, and returns it.
func DGExposeTurn() DGTurn {
	gp := getg()
	gp.dg.step.turn.mustYield = true
	atomic.Store(&gp.dg.step.turn.isExposed, 1)
	if pc := gp.dg.step.turn.beganAt; pc != DGInChangeOfMap {
		return DGTurn{gp, pc}
	}
	return DGTurn{gp, gp.startpc + 1}
}

// DGTurnIsExposed reports whether the goroutine's turn is.
func DGTurnIsExposed() bool { return atomic.Load(&getg().dg.step.turn.isExposed) != 0 }

// IsOfCaller reports whether the turn is that of the calling goroutine.
func (t DGTurn) IsOfCaller() bool { return t.g == getg() }

// DGWait says what the goroutine of a turn waits for.
type DGWait uint8

// The kinds of waits.
const (
	DGGoesOn        DGWait = iota // it computes, or waits for the kernel, the collector or the hub
	DGAwaitsMutex                 // or a descriptor that another goroutine is using
	DGAwaitsReaders               // of a sync.RWMutex
	DGIsBlocked
)

// Wait returns what the goroutine is doing, and for a mutex the DGGoroutineNumber of its holder, or 0.
func (t DGTurn) Wait() (wait DGWait, holder uint32) {
	gp := t.g
	status := readgstatus(gp) // first, because the reason of an earlier wait stays until the next
	switch reason := gp.waitreason; {
	case status != _Gwaiting, gp.dg.inside && !gp.dg.work.awaitsChannel:
		return DGGoesOn, 0
	case reason == waitReasonSyncMutexLock, reason == waitReasonSemacquire:
		if m := gp.dg.step.turn.sleepsAt; m != nil {
			holder = atomic.Load(&m.holder)
		}
		return DGAwaitsMutex, holder
	case reason == waitReasonSyncRWMutexLock:
		return DGAwaitsReaders, 0
	case dgWaitsForGoroutine(reason), reason == waitReasonSleep, reason == waitReasonIOWait:
		return DGIsBlocked, 0
	}
	return DGGoesOn, 0
}

// DGGoroutineNumber tells the calling goroutine from the others that hold locks.
func DGGoroutineNumber() uint32 { return getg().dgHolderNumber() }

// Split visits the marks of a turn that goes on, and returns the place of its list of maps. The marks stay, because the
// store behind the latest may be yet to come. With neverBlocks, the goroutine takes no turn until it has blocked.
func (t DGTurn) Split(neverBlocks bool, visit func(card uintptr, bytes *DGMask, origin uintptr)) (maps unsafe.Pointer) {
	step := &t.g.dg.step
	if neverBlocks {
		step.turn.neverBlocks = true
	}
	atomic.Store(&step.turn.isExposed, 0)
	step.eachMark(visit)
	return step.maps
}

// DGEachMark visits the marks of the goroutine's open step, and reports whether it has written more than those. The
// caller holds the upper half's lock.
func DGEachMark(visit func(card uintptr, bytes *DGMask, origin uintptr)) (sweeps bool) {
	step := &getg().dg.step
	step.eachMark(visit)
	return step.sweeps
}

func (step *dgStep) eachMark(visit func(card uintptr, bytes *DGMask, origin uintptr)) {
	// The goroutine only adds marks in front of these.
	lock(&dgHotLock)
	newest := step.marks
	unlock(&dgHotLock)

	for m := newest; m != nil; m = m.nextOfStep {
		bytes := m.bytes
		visit(m.card, (*DGMask)(noescape(unsafe.Pointer(&bytes))), m.origin)
	}
}

package runtime

// This file lets a copy stop its goroutines one by one, each where it is found at rest. member/stillness.go decides.
//
// A stopped goroutine may be woken, and then waits in the scheduler. So no operation of the program has to test for a pause.

import (
	"internal/runtime/atomic"
	"internal/stringslite"
)

var dgPause struct {
	isOn    atomic.Bool
	isStill atomic.Bool // all goroutines of the program count as stopped, also new ones

	// stopsAtUnlock makes each Unlock of a shared lock take the slow path, which may stop its goroutine.
	stopsAtUnlock atomic.Bool

	// A goroutine is stopped while one of its dgStop equals these. Neither is 0 during a pause.
	round, roundOfDoors atomic.Uint32
}

// dgStop is a part of g.
type dgStop struct{ round, roundOfDoors uint32 }

func (gp *g) dgIsStopped() bool {
	stop := &gp.dg.step.turn.stop
	return stop.round == dgPause.round.Load() || stop.roundOfDoors == dgPause.roundOfDoors.Load()
}

// dgRunsInPause is schedEnabled during a pause.
func dgRunsInPause(gp *g) bool {
	if gp == dgLink.g || isSystemGoroutine(gp, true) {
		return true
	}
	if dgPause.isStill.Load() {
		return false
	}

	// A goroutine gets a hold with a value that another hands it, and no commit can be made until it has acted.
	if gp.dg.hold.isListed {
		gp.dg.step.turn.stop = dgStop{}
	}
	return !gp.dgIsStopped()
}

// dgOfferStop lets a goroutine that seldom blocks stop itself, at the end of a turn or of a critical section.
func dgOfferStop() {
	gp := getg()
	if dgPause.isOn.Load() && dgCanBlock() && gp.dg.locks.count == 0 && !gp.dg.step.open && !gp.dg.hold.isListed {
		gp.dg.step.turn.stop.round = dgPause.round.Load()
		Gosched()
	}
}

// DGLookAtGoroutines stops the world, begins a pause unless one is on, and visits the goroutines of the program. If areStill
// then reports true, none runs until DGLetGoOn or DGEndPause. The caller is the link's goroutine.
func DGLookAtGoroutines(visit func(DGGoroutine), areStill func() bool) {
	self := getg()
	world := stopTheWorld(stwUnknown)
	if !dgPause.isOn.Load() {
		dgPause.round.Add(1)
		dgPause.roundOfDoors.Add(1)
		schedEnableUser(false)
		dgPause.isOn.Store(true)
	}

	forEachGRace(func(gp *g) {
		switch readgstatus(gp) &^ _Gscan {
		case _Grunnable, _Grunning, _Gsyscall, _Gwaiting, _Gpreempted:
			if gp != self && !isSystemGoroutine(gp, false) {
				visit(DGGoroutine{gp})
			}
		}
	})
	dgPause.isStill.Store(areStill())
	startTheWorld(world)
}

// DGLetGoOn undoes the stops so far, and with alsoDoors those of DGGoroutine.Stop with atDoor. The pause stays on.
func DGLetGoOn(alsoDoors bool) {
	dgPause.isStill.Store(false)
	dgPause.round.Add(1)
	if alsoDoors {
		dgPause.roundOfDoors.Add(1)
	}

	systemstack(func() {
		lock(&sched.lock)
		globrunqputbatch(&sched.disable.runnable)
		unlock(&sched.lock)
		wakep()
	})
}

// DGEndPause lets all goroutines go on, if a pause is on.
func DGEndPause() {
	if !dgPause.isOn.Load() {
		return
	}

	// The scheduler would stop the caller too, were it preempted half way.
	systemstack(func() {
		dgPause.stopsAtUnlock.Store(false)
		dgPause.isOn.Store(false)
		schedEnableUser(true)
		dgPause.isStill.Store(false)
	})
}

// DGStopAtUnlocks lets goroutines stop where they leave their last critical section, for the rest of the pause. The caller
// holds the upper half's lock.
func DGStopAtUnlocks() {
	if dgPause.stopsAtUnlock.Load() {
		return
	}

	dgPause.stopsAtUnlock.Store(true)
	for i := range dgTokens {
		if atomic.Loaduintptr(&dgTokens[i]) != 0 { // most pages of the table were never touched
			atomic.Storeuintptr(&dgTokens[i], 0)
		}
	}
}

// A DGGoroutine is valid during its visit by DGLookAtGoroutines, and for as long as it is stopped.
type DGGoroutine struct{ g *g }

// DGDoing says what a goroutine does.
type DGDoing uint8

// What goroutines do.
const (
	DGComputes         DGDoing = iota // or waits for a processor, the collector or the upper half's lock
	DGWaitsInUpperHalf                // for the hub, a commit, a token or a shared channel
	DGWaitsForLock                    // within this process
	DGWaitsAtSemaphore                // that of a descriptor, or one of the runtime
	DGWaitsInKernel
	DGWaitsForSocket
	DGSleeps
	DGWaitsForOthers // at a private channel, a condition or a wait group
	DGWaitsForSignal // it is the goroutine of package os/signal
	DGHasSwitched    // to its coroutine, which can switch back without the scheduler
)

// Doing returns what the goroutine does.
func (h DGGoroutine) Doing() DGDoing {
	gp := h.g
	switch status, reason := readgstatus(gp)&^_Gscan, gp.waitreason; {
	case status == _Gsyscall && stringslite.HasPrefix(funcname(findfunc(gp.startpc)), "os/signal."):
		return DGWaitsForSignal
	case status == _Gsyscall && !gp.dg.inside:
		return DGWaitsInKernel
	case status != _Gwaiting:
		return DGComputes
	case reason == waitReasonSleep:
		return DGSleeps
	case reason == waitReasonIOWait:
		return DGWaitsForSocket
	case reason == waitReasonCoroutine:
		return DGHasSwitched
	case reason == waitReasonSemacquire:
		return DGWaitsAtSemaphore
	case reason.isMutexWait() && !gp.dg.inside:
		return DGWaitsForLock
	case reason.isMutexWait() || !dgWaitsForGoroutine(reason):
		return DGComputes
	case gp.dg.inside:
		return DGWaitsInUpperHalf
	}
	return DGWaitsForOthers
}

// WaitedFor returns for how long the goroutine has been seen in its present wait, in nanoseconds.
func (h DGGoroutine) WaitedFor(now int64) int64 {
	if h.g.waitsince == 0 { // the scheduler resets it, and the collector sets it likewise
		h.g.waitsince = now
	}
	return now - h.g.waitsince
}

// Stop keeps the goroutine from running, once it could.
func (h DGGoroutine) Stop(atDoor bool) {
	stop := &h.g.dg.step.turn.stop
	stop.round = dgPause.round.Load()
	if atDoor {
		stop.roundOfDoors = dgPause.roundOfDoors.Load()
	}
}

// IsStopped reports whether the goroutine has not run since it was stopped.
func (h DGGoroutine) IsStopped() bool { return h.g.dgIsStopped() }

// MayReadClient reports whether a goroutine that waits for a socket may be waiting for a request.
func (h DGGoroutine) MayReadClient() bool { return h.g.dg.work.readsClient || !DGOwnsShutdown }

// HoldsCommits reports whether commits wait for the goroutine, or whether they must not have its open step.
func (h DGGoroutine) HoldsCommits() bool {
	dg := &h.g.dg
	return dg.hold.isListed || dg.step.turn.isExposed != 0 || dg.step.open && dg.work.isOfShutdown()
}

// HasOpenStep reports whether the goroutine has written to shared memory since its last step.
func (h DGGoroutine) HasOpenStep() bool { return h.g.dg.step.open }

// HoldsSharedLock reports whether the goroutine holds a lock of all copies for writing.
func (h DGGoroutine) HoldsSharedLock() bool { return h.g.dgHoldsSharedLock() }

// Turn returns the goroutine's open step, to be split.
func (h DGGoroutine) Turn() DGTurn { return DGTurn{g: h.g} }

// AsUser returns the goroutine as the user of no lock, which can be located.
func (h DGGoroutine) AsUser() DGLockUser { return DGLockUser{Goroutine: h.g.goid, g: h.g} }

// EachNotedLock visits the locks that the goroutine may hold.
func (h DGGoroutine) EachNotedLock(visit func(DGLockUser)) {
	for i := range h.g.dg.locks.count {
		note := &h.g.dg.locks.held[i]
		visit(DGLockUser{Goroutine: h.g.goid, Lock: note.lock, PC: note.pc, Reads: note.reads, g: h.g, note: note, since: note.since})
	}
}

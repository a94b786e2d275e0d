package runtime

// This file passes go statements to the upper half, and observes goroutines for it: whether they
// have had an effect, and whether all are blocked. distgear_measure.go measures their work.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// DGTask is the runtime's part of what the upper half knows of a goroutine.
type DGTask struct {
	// Seen is set before the goroutine's first effect, unless it is nil.
	Seen *atomic.Bool

	// Relatives is the number of goroutines and timers in its family, with itself. It is nil if Seen is.
	Relatives *int

	// Joint is set by JoinsStep. It belongs to the family too, and is nil if Seen is.
	Joint *atomic.Bool

	// AtRawCall is set if the next system call is one that RawCalls has counted: see DGTakeRawCall.
	AtRawCall bool
	RawCalls  *atomic.Int32

	// MayHoldDescriptor is set once the goroutine's own code may have had the number of a descriptor.
	MayHoldDescriptor bool

	dgMeasurement
	dgHalt

	g             *g
	summoned      bool
	falseAlarms   uint8
	falseAlarmsAt int64
}

// Sleeps reports whether the goroutine has begun and needs no processor now.
func (t *DGTask) Sleeps() bool {
	return t.g != nil && (readgstatus(t.g) == _Gwaiting || readgstatus(t.g) == _Gsyscall)
}

// AwaitsMutex reports whether the goroutine is blocked in a sync.Mutex or sync.RWMutex.
func (t *DGTask) AwaitsMutex() bool {
	return t.g != nil && readgstatus(t.g)&^_Gscan == _Gwaiting && t.g.waitreason.isMutexWait()
}

// watchingIsCostly counts a write to a private object that lies on a card with shared ones, and
// reports whether such writes come so fast that the goroutine had better count as seen.
func (t *DGTask) watchingIsCostly() bool {
	if t.falseAlarms++; t.falseAlarms != 0 {
		return false
	}
	last := t.falseAlarmsAt
	t.falseAlarmsAt = nanotime()
	return t.falseAlarmsAt-last < 20e3
}

// DGNoteEffect notes that the goroutine is about to have an effect that a commit may carry.
func DGNoteEffect() { getg().dgNoteEffect() }

func (gp *g) dgNoteEffect() {
	if gp.dg.stopsAt == dgUnwatched && !DGCheckpoints {
		return
	}
	gp.dg.task.noteEffect()
	if DGProcess != 0 && !DGReportWrites && !DGSteps {
		gp.dg.stopsAt = dgUnwatched
	}
}

// DGEffectNoted is set after the runtime has set the Seen of any task, and before the effect.
var DGEffectNoted atomic.Bool

func (t *DGTask) noteEffect() {
	if t != nil && t.Seen != nil {
		t.Seen.Store(true)
		DGEffectNoted.Store(true)
	}
}

// KeepsStep reports whether the goroutine's step lasts until its next checkpoint. No other goroutine has its
// private locks and channels then, and the upper half ends the step for shared ones. t may be nil.
func (t *DGTask) KeepsStep() bool {
	return DGCheckpoints && t != nil && t.Seen != nil && *t.Relatives == 1 && !t.Seen.Load()
}

// Summon has a goroutine that has begun and has not finished call Summoned at its next synchronisation, also a
// private one. It uses the hook of probes, so that other goroutines pay nothing.
func (t *DGTask) Summon() {
	t.summoned = true
	t.g.dg.probe = t
}

// DGWatchExits says whether the goroutine calls Passed after each Unlock of a shared mutex, each change of a shared word, and
// each operation on a shared channel. It is for a goroutine with a task.
func DGWatchExits(watches bool) { getg().dg.watchesExits = watches }

// dgAfterWord follows such an operation on a mutex or word.
func dgAfterWord(p unsafe.Pointer) {
	if DGIsShared(p) && dgCanBlock() {
		DGUpper.Passed(noescape(p))
	}
}

// AwaitsUpperHalf reports whether the goroutine waits for the lock of the upper half.
func (t *DGTask) AwaitsUpperHalf() bool {
	return t.Sleeps() && t.g.dg.inside && t.g.waitreason == waitReasonSyncMutexLock
}

// AwaitsOthers reports whether the goroutine waits for a condition, a wait group or nothing at all.
func (t *DGTask) AwaitsOthers() bool {
	if !t.Sleeps() || t.g.dg.inside {
		return false
	}
	reason := t.g.waitreason
	return readgstatus(t.g) == _Gwaiting && (reason == waitReasonSyncCondWait || reason == waitReasonSyncWaitGroupWait || reason == waitReasonSelectNoCases)
}

// WaitsInProgram reports whether the goroutine sleeps, or waits at a private channel, lock or the like.
func (t *DGTask) WaitsInProgram() bool {
	gp := t.g
	return gp != nil && readgstatus(gp) == _Gwaiting && !gp.dg.inside && (gp.waitreason == waitReasonSleep || dgWaitsForGoroutine(gp.waitreason))
}

// dg_newproc is a go statement outside the runtime.
func dg_newproc(fn *funcval) {
	pc := sys.GetCallerPC()
	f := *(*func())(unsafe.Pointer(&fn))
	getg().dg.progress.Starts = nil
	dgEndStep()
	if DGAwaitsJoin.Load() && dgCanBlock() {
		DGCopies.AtGoStatement(pc)
	}
	if fn == nil || DGIsCopy || !dgCanBlock() || getg().bubble != nil || !DGUpper.Go(f, pc, dgCallersCaller()) {
		if !DGCheckpoints { // with those, each effect of a goroutine that is not tracked exposes all others
			DGNoteEffect()
		}
		dgGoInPool(f, pc, getg().dg.progress.Starts)
	}
}

// dgCallersCaller returns the return address of the function that has called the caller.
//
//go:noinline
//go:nosplit
func dgCallersCaller() uintptr {
	type frame struct {
		outer *frame
		pc    uintptr
	}
	own := getfp()
	return (*(**frame)(unsafe.Pointer(&own))).outer.outer.pc
}

// DGGo starts a goroutine in this process, as the go statement at pc would.
func DGGo(f func(), pc uintptr) { dgGoInPool(f, pc, nil) }

func dgGoInPool(f func(), pc uintptr, pool *DGPool) {
	gp := getg()
	systemstack(func() {
		started := newproc1(*(**funcval)(unsafe.Pointer(&f)), gp, pc, false, waitReasonZero)
		started.dg.origin = gp.dgOriginOfChild()
		started.dg.progress.Pool = pool
		dgPassStartUp(gp, started, pc)
		dgNoteErrand(gp, started, pc)
		if !gp.dg.inside {
			gp.dg.hold.notePassingOn()
		}
		if DGOwnsShutdown {
			dgNoteStart(gp, started, pc)
		}
		if DGInherits {
			dgPassHold(gp, started, pc)
		}
		runqput(getg().m.p.ptr(), started, true)
		wakep()
	})
}

// DGBegin ties the goroutine to a task.
func DGBegin(task *DGTask) {
	gp := getg()
	gp.dg.task, task.g = task, gp
	if task.isHalted {
		mcall(gosched_m) // the scheduler could not know
	}
	task.beginMeasuring()
}

// HasBegun reports whether the goroutine has had a processor.
func (t *DGTask) HasBegun() bool { return t.g != nil }

// DGCurrentTask returns the task of the goroutine, or nil.
func DGCurrentTask() *DGTask { return getg().dg.task }

// dgEndWorkOfGoroutine precedes the end of a goroutine or a coroutine. The runtime then clears its g, so no list of turns
// or holds may have that any more.
func dgEndWorkOfGoroutine() {
	dgEndStretches()
	dgEndTurn()
	dgEndStep()
	getg().dg.startUp.reportChange()
}

func dgGoexit() {
	getg().dg.progress.leavePool(true)
	getg().dgKeepLockNotes()
	dgEndWorkOfGoroutine()
	if task := getg().dg.task; task != nil {
		task.endMeasuring()
		DGUpper.Finished(task)
	}
}

// dgWaitsForGoroutine reports whether only another goroutine, or a timer, can end a wait.
func dgWaitsForGoroutine(reason waitReason) bool {
	switch reason {
	case waitReasonChanReceive, waitReasonChanSend, waitReasonSelect,
		waitReasonChanReceiveNilChan, waitReasonChanSendNilChan, waitReasonSelectNoCases, waitReasonCoroutine,
		waitReasonSyncMutexLock, waitReasonSyncRWMutexLock, waitReasonSyncCondWait, waitReasonSyncWaitGroupWait:
		return true
	}
	return false
}

// DGAllBlocked reports whether no goroutine but the caller can ever run, unless the caller acts. A thread of C
// may call back at any time, so Go too finds no deadlock in a program with cgo.
func DGAllBlocked() bool {
	if _, all := DGIdle(); !all || netpollAnyWaiters() || DGUsesC {
		return false
	}

	world := stopTheWorld(stwUnknown)
	blocked := gcphase == _GCoff
	for _, pp := range allp {
		blocked = blocked && int32(pp.timers.len.Load()) <= pp.timers.zombies.Load()
	}
	self := getg()
	forEachGRace(func(gp *g) {
		if !blocked || gp == self {
			return
		}
		switch readgstatus(gp) &^ _Gscan {
		case _Grunnable, _Grunning, _Gsyscall, _Gpreempted:
			blocked = false
		case _Gwaiting:
			blocked = dgWaitsForGoroutine(gp.waitreason) || isSystemGoroutine(gp, false)
		}
	})
	startTheWorld(world)
	return blocked
}

// DGIdleProcessors returns about how many processors would be idle without the caller, and at least 1.
func DGIdleProcessors() int { return int(sched.npidle.Load()+sched.nmspinning.Load()) + 1 }

// DGIdle reports whether some processor, and whether all, would be idle without the caller.
func DGIdle() (some, all bool) {
	mp := acquirem()
	nothingQueued := runqempty(mp.p.ptr()) && sched.runq.empty()
	releasem(mp)
	return nothingQueued, nothingQueued && sched.npidle.Load()+sched.nmspinning.Load() >= gomaxprocs-1
}

var (
	// dgChosen is the number that the program has passed to GOMAXPROCS in this process, or 0.
	dgChosen atomic.Int32

	// dgOwnShare is what GOMAXPROCS was before that.
	dgOwnShare atomic.Int32
)

// GOMAXPROCS shows the program the processors of all processes. Another number holds for the calling
// process, until the first is set again. It is meant for the whole program, so a process that has
// others beside it takes no more than its own share.
//
//go:noinline
func GOMAXPROCS(n int) int {
	all := 0
	if dgCanBlock() {
		all, _ = DGUpper.Processors(sys.GetCallerPC())
	}
	if all == 0 {
		return GOMAXPROCSNative(n)
	}

	before := int(dgChosen.Load())
	if before == 0 {
		before = all
		dgOwnShare.Store(int32(GOMAXPROCSNative(0)))
	}

	switch share := int(dgOwnShare.Load()); {
	case n <= 0 || n == before:
	case n == all:
		GOMAXPROCSNative(share)
		dgChosen.Store(0)
	case share == all:
		dgChosen.Store(int32(n))
		GOMAXPROCSNative(n)
	default:
		dgChosen.Store(int32(n))
		GOMAXPROCSNative(min(n, share))
	}
	return before
}

//go:noinline
func NumCPU() int {
	if dgCanBlock() {
		if _, all := DGUpper.Processors(sys.GetCallerPC()); all != 0 {
			return all
		}
	}
	return NumCPUNative()
}

// DGChoseOneProcessor reports whether the program has set GOMAXPROCS to 1 in this process, and so
// wants one goroutine to run at a time.
func DGChoseOneProcessor() bool { return dgChosen.Load() == 1 }

// DGProcessors returns GOMAXPROCS of this process.
func DGProcessors() int { return int(gomaxprocs) }

// DGNow returns the monotonic time in nanoseconds.
func DGNow() int64 { return nanotime() }

// DGRandom returns a number below n.
func DGRandom(n int) int { return int(cheaprandn(uint32(n))) }

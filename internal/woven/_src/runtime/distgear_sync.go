package runtime

// This file has what package sync is built on. A lock works alike before and after it has become
// shared, so it may become shared while it is held or waited for.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// dgStarving is how long a goroutine waits for a mutex before its holder gives way, in nanoseconds.
const dgStarving = 1e6

var (
	// dgDepartures counts the tokens that have left this process.
	dgDepartures atomic.Uint64

	// dgArrivals numbers the goroutines that have had to wait for a mutex.
	dgArrivals atomic.Uint32
)

// DGSetProcess sets DGProcess. A goroutine may arrive with another process's dgDepartures in its frames, so each
// process counts those in a range of its own.
func DGSetProcess(number uint32) {
	DGProcess = number
	dgDepartures.Add(int64(number) << 40)
}

// DGTokenLeft wakes one sleeper at a word whose token has left, because no change made elsewhere
// would. That goroutine waits for the token on behalf of the others.
func DGTokenLeft(word unsafe.Pointer) {
	dgDepartures.Add(1)
	dgWakeOne(word)
}

// DGLock locks a mutex, which is 1 while it is locked.
//
//go:noinline
func DGLock(mutex *uint32) {
	p := unsafe.Pointer(mutex)
	if DGIsCopy {
		(*dgCopyMutex)(p).lock(sys.GetCallerPC())
		return
	}

	if getg().dg.probe != nil {
		dgCountMutex(p)
	}
	if DGProcess > 1 {
		dgCountLibraryLock(p, 1)
	}
	if dgMayChange(p) || dgIsPrivateWord(p) {
		if dgRunsAlone() && *mutex == 0 {
			*mutex = 1
			return
		}
		if atomic.Cas(mutex, 0, 1) {
			return
		}
	}
	dgLockSlow(mutex)
}

// DGTryLock locks a mutex, unless it is locked.
//
//go:noinline
func DGTryLock(mutex *uint32) bool {
	if DGIsCopy {
		return (*dgCopyMutex)(unsafe.Pointer(mutex)).tryLock(sys.GetCallerPC())
	}
	return DGCompareAndSwap32(unsafe.Pointer(mutex), 0, 1)
}

// dgRunsAlone reports whether no other goroutine can run before the next call. A mutex then needs no
// atomic instruction, which pays for the call that Go's own does without.
//
//go:nosplit
func dgRunsAlone() bool { return gomaxprocs == 1 }

// dgLockSlow waits in one of two places: in dgAcquire while the mutex's token is in another process,
// and in dgSleep while the token is here and the mutex is locked.
func dgLockSlow(mutex *uint32) {
	var sleeper dgSleeper
	for spins := 0; ; spins++ {
		// Read before the attempt: if the token leaves after it, DGTokenLeft may find no sleeper yet.
		departures := dgDepartures.Load()
		hold := dgAcquire(unsafe.Pointer(mutex), DGTake)
		locked := atomic.Cas(mutex, 0, 1)
		hold.release()
		if locked {
			return
		}

		// Spin only where an attempt is cheap. Any other takes the lock of the upper half, which the
		// holder of the mutex needs for its Unlock.
		if hold != dgLocked && sync_runtime_canSpin(spins) {
			sync_runtime_doSpin()
			continue
		}

		// A goroutine that was woken and has lost again keeps its place in the queue.
		if sleeper.since == 0 {
			sleeper = dgSleeper{since: nanotime(), order: dgArrivals.Add(1)}
		}
		dgSleep(unsafe.Pointer(mutex), sleeper, waitReasonSyncMutexLock, func() bool {
			return atomic.Load(mutex) != 0 && dgDepartures.Load() == departures
		})
	}
}

// DGUnlock unlocks a mutex.
//
//go:noinline
func DGUnlock(mutex *uint32) {
	p := unsafe.Pointer(mutex)
	if DGSteps {
		if DGIsCopy {
			(*dgCopyMutex)(p).unlock()
			return
		}
		dgEndStep()
	}

	if DGProcess > 1 {
		dgCountLibraryLock(p, -1)
	}

	var was uint32
	switch {
	case !dgMayChange(p) && !dgIsPrivateWord(p):
		hold := dgAcquire(p, DGGive)
		was = atomic.Xchg(mutex, 0)
		hold.release()
	case dgRunsAlone():
		was, *mutex = *mutex, 0
	default:
		was = atomic.Xchg(mutex, 0)
	}

	if was == 0 {
		DGFatal("sync: unlock of unlocked mutex")
	}
	if DGHasSleepers(p) {
		dgWakeForMutex(p)
	}
	if getg().dg.watchesExits {
		dgAfterWord(p)
	}
}

func dgWakeForMutex(p unsafe.Pointer) {
	// The mutex is not handed over, so this goroutine could lock it again and again before the woken
	// one runs. It gives way to one that starves, unless it must not be descheduled.
	since := dgWakeOne(p)
	starves := since != 0 && nanotime()-since > dgStarving
	if starves && getg().m.locks == 0 {
		goyield() // the woken goroutine runs next
	}
}

// DGCounter is the count of a sync.WaitGroup. It needs no token, because additions commute: a
// commit carries the sum of those that its process has made.
type DGCounter int32

// Add adds to the counter and returns the result.
func (c *DGCounter) Add(delta int32) (count int32) {
	p := unsafe.Pointer(c)
	atomic.Load8((*byte)(p)) // a bad address must panic before anything is held
	getg().dg.progress.noteAddition(uintptr(p), delta)
	if delta < 0 {
		dgEndStep()
	}

	// The mark precedes the addition, since a Wait that finds the counter at zero does not sleep.
	if delta < 0 {
		dgNoteRelease(p)
	}

	// The goroutine is pinned, so a commit that shares the counter now waits for the addition.
	mp := acquirem()
	shared := DGIsShared(p)
	if !shared && DGSkipsAddition(c, delta) {
		delta = 0
	}
	if !shared {
		count = atomic.Xaddint32((*int32)(c), delta)
	}
	releasem(mp)
	if shared {
		count = DGUpper.AddToCounter(c, delta)
	}

	if count == 0 {
		c.Wake()
	}
	return count
}

// Wake wakes the goroutines that wait for the counter, unless it is in use again.
func (c *DGCounter) Wake() {
	dgWake(unsafe.Pointer(c), func(*dgSleeper) bool { return atomic.Loadint32((*int32)(c)) == 0 })
}

// Wait waits until the counter is zero.
func (c *DGCounter) Wait() {
	positive := func() bool { return atomic.Loadint32((*int32)(c)) != 0 }
	listens := false
	if positive() {
		DGCatchUp()
		dgEndTurn()
		dgBeforeWaitOfStartUp()
		if DGIsShared(unsafe.Pointer(c)) {
			listens = DGUpper.Awaiting(noescape(unsafe.Pointer(c)))
		}

		reason := waitReasonSyncWaitGroupWait
		if getg().bubble != nil {
			reason = waitReasonSynctestWaitGroupWait
		}
		getg().dg.progress.Awaits = uintptr(unsafe.Pointer(c))
		dgSleep(unsafe.Pointer(c), dgSleeper{}, reason, positive)
		getg().dg.progress.Awaits = 0
	}
	getg().dg.progress.Waits++
	if DGIsShared(unsafe.Pointer(c)) {
		DGUpper.Synchronised(listens)
	}
	dgNoteEndOfWait(unsafe.Pointer(c))
	dgAfterWaitOfStartUp(true)
}

// DGTickets is the state of a sync.Cond: in its upper half the number of tickets that waiters have
// drawn, in its lower half the number of those that were called.
type DGTickets uint64

// Draw returns the next ticket.
func (t *DGTickets) Draw() uint32 {
	getg().dg.step.drewBeforeJoin = DGAwaitsJoin.Load() && !DGIsShared(unsafe.Pointer(t))
	return uint32(DGChange64(DGAdd, unsafe.Pointer(t), 0, 1<<32)>>32) - 1
}

// Wait waits until a ticket is called. It needs no token: a commit that changes t calls Wake.
func (t *DGTickets) Wait(ticket uint32) {
	DGCatchUp()
	dgEndTurn()
	dgBeforeWaitOfStartUp()

	// When a copy joins, the stored tickets replace those that it has drawn.
	mayBeVoid := getg().dg.step.drewBeforeJoin
	waiting := func() bool { return !t.called(ticket) && !(mayBeVoid && DGIsShared(unsafe.Pointer(t))) }
	for waiting() {
		dgSleep(unsafe.Pointer(t), dgSleeper{order: ticket}, waitReasonSyncCondWait, waiting)
	}
	dgNoteEndOfWait(unsafe.Pointer(t))
	dgAfterWaitOfStartUp(false)
	getg().dgNoteNewWork()
	dgCountMeeting(unsafe.Pointer(t))
}

// Call calls the next ticket, or all that were drawn.
func (t *DGTickets) Call(all bool) {
	p := unsafe.Pointer(t)
	dgNoteRelease(p)
	for {
		old := DGLoad64(p)
		drawn, called := uint32(old>>32), uint32(old)
		if called == drawn {
			return
		}

		// A ticket of a dead copy would swallow the signal.
		if all || DGIsCopy && DGIsShared(p) {
			called = drawn
		} else {
			called++
		}
		if DGChange64(DGCompareAndSwap, p, old, uint64(drawn)<<32|uint64(called)) != 0 {
			break
		}
	}

	t.Wake()
	if DGIsShared(p) {
		DGUpper.Signalled()
	}
}

// Wake wakes the goroutines of this process whose tickets were called.
func (t *DGTickets) Wake() {
	dgWake(unsafe.Pointer(t), func(s *dgSleeper) bool { return t.called(s.order) })
}

func (t *DGTickets) called(ticket uint32) bool {
	return dgPrecedes(ticket, uint32(atomic.Load64((*uint64)(t))))
}

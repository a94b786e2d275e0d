package runtime

// This file has the locks of a copy. Their words are each copy's own, and only an ownership token travels. So no
// stored lock is ever locked, and nothing is repaired after a death. member/locks.go has the token's side.
//
// A goroutine first locks as if there were no other copy, and is then admitted: at once if the token is cached,
// and otherwise by the upper half. That clears the cache before it reads the words, so one of the two sees the
// other, and a token leaves without stopping the world.
//
// A parameter pc is the return address of the program's call: see distgear_lock_notes.go.
//
// A call costs about a nanosecond. So the tests for the usual cases are small enough to be inlined, and precede the calls.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgCopyMutex is a sync.Mutex, and the beginning of a sync.RWMutex.
type dgCopyMutex struct {
	locked uint32
	holder uint32 // dgHolderNumber of its writer if it is shared or there is one active copy, or 0; see also dgDiscarded
}

// dgCopyRWMutex is a sync.RWMutex. A writer holds the mutex, and readers that found a writer queue for it.
type dgCopyRWMutex struct {
	dgCopyMutex
	writer  uint32 // dgNoWriter, dgWriterWaits or dgWriterHolds
	readers uint32 // with those that are about to back off

	handOvers uint16 // counts the calls of RUnlock by goroutines without a note; a race may lose some
}

const (
	dgNoWriter = iota
	dgWriterWaits
	dgWriterHolds
)

// DGLockUse says how a goroutine has locked.
type DGLockUse uint8

// The bits of a DGLockUse.
const (
	DGForReading DGLockUse = 1 << iota
	DGOfRWMutex
	DGTrying
)

// DGAdmission is what a copy may do with a lock. The first three are the lowest bits of entries in dgTokens.
type DGAdmission uint8

// The admissions.
const (
	DGAdmitsAll DGAdmission = iota
	DGAdmitsReaders
	DGIsOwnLock // it lies in a shared object, in a field that each copy has for itself
	DGAdmitsNone
)

// DGCacheLock lets goroutines be admitted without the upper half, until DGUncacheToken.
func DGCacheLock(p unsafe.Pointer, a DGAdmission) {
	if !dgPause.stopsAtUnlock.Load() {
		atomic.Storeuintptr(dgTokenEntry(p), uintptr(p)|uintptr(a))
	}
}

func (m *dgCopyMutex) isOnPrivateCard() bool { return dgCards[DGCard(unsafe.Pointer(m))] == dgPrivate }

// isCachedUpTo reports whether the cache has the lock with an admission, or with one that is listed before it.
func (m *dgCopyMutex) isCachedUpTo(a DGAdmission) bool {
	p := unsafe.Pointer(m)
	return atomic.Loaduintptr(dgTokenEntry(p))^uintptr(p) <= uintptr(a)
}

func (m *dgCopyMutex) cached() DGAdmission {
	p := unsafe.Pointer(m)
	if m.isOnPrivateCard() {
		return DGIsOwnLock
	}
	if entry := atomic.Loaduintptr(dgTokenEntry(p)); entry&^3 == uintptr(p) {
		return DGAdmission(entry & 3)
	}
	if !dgIsSharedAddress(uintptr(p)) || !dgCanBlock() {
		return DGIsOwnLock
	}
	return DGAdmitsNone
}

// needsAdmission follows the locking within this copy.
func (m *dgCopyMutex) needsAdmission() bool { return !m.isOnPrivateCard() || m.holder != 0 }

// admitWriter follows needsAdmission. It reports false only for DGTrying.
func (m *dgCopyMutex) admitWriter(use DGLockUse, pc uintptr) bool {
	if m.holder != 0 || !m.isCachedUpTo(DGAdmitsAll) {
		if a := m.awaitAdmission(use, pc); a != DGAdmitsAll {
			return a != DGAdmitsNone
		}
	}

	// The goroutine lists the lock as held. A count would not do: another goroutine may unlock it.
	gp := getg()
	if len(gp.dg.step.locks) > 0 {
		gp.dgForgetFreeLocks()
	}
	m.holder = gp.dgHolderNumber()
	gp.dg.step.locks = append(gp.dg.step.locks, m)

	notes := &gp.dg.locks
	if notes.count > 0 {
		notes.remove(m) // another goroutine may have unlocked it, and the old note would seem right again
		notes.makeRoom()
	}
	notes.add(m, pc, false, 0)
	return true
}

// admitReader is admitWriter for a reader.
func (m *dgCopyRWMutex) admitReader(use DGLockUse, pc uintptr) bool {
	if m.holder != 0 || !m.isCachedUpTo(DGAdmitsReaders) {
		if a := m.awaitAdmission(use, pc); a > DGAdmitsReaders {
			return a != DGAdmitsNone
		}
	}

	notes := &getg().dg.locks
	notes.makeRoom()
	notes.add(&m.dgCopyMutex, pc, true, m.handOvers)
	return true
}

func (m *dgCopyMutex) awaitAdmission(use DGLockUse, pc uintptr) DGAdmission {
	if m.holder == dgDiscarded && dgCanBlock() {
		DGCopies.UsesDiscarded()
	}

	a := m.cached()
	if a == DGAdmitsNone || a == DGAdmitsReaders && use&DGForReading == 0 {
		dgBeginLockWait(m, pc)
		a = DGUpper.AdmitToLock(unsafe.Pointer(m), use)
		dgEndLockWait()
	}
	return a
}

func (m *dgCopyMutex) beforeUnlock(use DGLockUse) {
	if getg().dg.step.open {
		m.endStep(use)
	}
}

// endStep ends the open step, unless a private lock is unlocked within a critical section of a shared one.
func (m *dgCopyMutex) endStep(use DGLockUse) {
	a := m.cached()
	isShared := a < DGIsOwnLock || a == DGAdmitsNone && !DGUpper.IsOwnLock(unsafe.Pointer(m), use)
	if isShared && use&DGForReading == 0 && dgCanBlock() && !getg().dgIsInTurn() {
		DGUpper.FinishStep() // the token may leave now, and what the lock guards must go first
	} else {
		dgFinishStep(isShared)
	}
}

// mayBeWanted reports false if no other copy waits for the lock's token.
func (m *dgCopyMutex) mayBeWanted() bool { return !m.isOnPrivateCard() && !m.isCachedUpTo(DGIsOwnLock) }

// afterUnlock lets the token leave if another copy waits for it.
func (m *dgCopyMutex) afterUnlock(use DGLockUse) {
	if m.cached() == DGAdmitsNone {
		DGUpper.LockIsFree(unsafe.Pointer(m), use)
		if dgPause.stopsAtUnlock.Load() {
			dgOfferStop()
		}
	}
}

// dgDiscarded is the holder of a lock in seed data that the state has replaced.
const dgDiscarded = 1

// DGDiscardLock has the next use of a private lock reported.
func DGDiscardLock(lock unsafe.Pointer) { (*dgCopyMutex)(lock).holder = dgDiscarded }

func (gp *g) dgHolderNumber() uint32 { return dgHolderNumberOf(gp.goid) }

func dgHolderNumberOf(goroutine uint64) uint32 { return uint32(goroutine) | 1<<31 }

// dgForgetFreeLocks shortens the list at both ends, which covers nested locks and those taken hand over hand.
func (gp *g) dgForgetFreeLocks() {
	locks := gp.dg.step.locks
	for len(locks) > 0 && locks[len(locks)-1].holder != gp.dgHolderNumber() {
		locks[len(locks)-1], locks = nil, locks[:len(locks)-1]
	}
	for len(locks) > 0 && locks[0].holder != gp.dgHolderNumber() {
		locks[0], locks = nil, locks[1:]
	}
	gp.dg.step.locks = locks
}

func (gp *g) dgHoldsSharedLock() bool {
	for _, m := range gp.dg.step.locks {
		if m.holder == gp.dgHolderNumber() {
			return true
		}
	}
	return false
}

// DGHoldsSharedLock reports whether the goroutine holds a lock of all copies for writing.
func DGHoldsSharedLock() bool { return getg().dgHoldsSharedLock() }

func (m *dgCopyMutex) lockHere(pc uintptr) {
	var sleeper dgSleeper
	for spins := 0; !atomic.Cas(&m.locked, 0, 1); spins++ {
		if sync_runtime_canSpin(spins) {
			sync_runtime_doSpin()
			continue
		}
		if sleeper.since == 0 {
			sleeper = dgSleeper{since: nanotime(), order: dgArrivals.Add(1)}
			dgBeginLockWait(m, pc)
		}
		turn := &getg().dg.step.turn
		turn.sleepsAt = m
		dgSleep(unsafe.Pointer(m), sleeper, waitReasonSyncMutexLock, func() bool { return atomic.Load(&m.locked) != 0 })
		turn.sleepsAt = nil
	}
	if sleeper.since != 0 {
		dgEndLockWait()
	}
}

func (m *dgCopyMutex) unlockHere(use DGLockUse) {
	if m.holder > dgDiscarded {
		m.holder = 0
		gp := getg()
		gp.dgForgetFreeLocks()
		if notes := &gp.dg.locks; notes.count > 0 && !notes.removeLatest(m) {
			notes.remove(m)
		}
	}
	if atomic.Xchg(&m.locked, 0) == 0 {
		DGFatal("sync: unlock of unlocked mutex")
	}

	if m.mayBeWanted() {
		m.afterUnlock(use) // first, because the token stays for a while if it finds sleepers
	}
	if p := unsafe.Pointer(m); DGHasSleepers(p) {
		dgWakeForMutex(p)
	}
}

// DGHasSleepers reports whether goroutines may be waiting for a lock within this process.
func DGHasSleepers(lock unsafe.Pointer) bool { return dgBucketOf(lock).sleepers.Load() != 0 }

func (m *dgCopyMutex) lock(pc uintptr) {
	if !atomic.Cas(&m.locked, 0, 1) {
		m.lockHere(pc)
	}
	if m.needsAdmission() {
		m.admitWriter(0, pc)
	}
	if DGHasOneActive {
		m.holder = getg().dgHolderNumber() // see DGTurn.Wait
	}
}

func (m *dgCopyMutex) unlock() {
	m.beforeUnlock(0)
	m.unlockHere(0)
}

func (m *dgCopyMutex) tryLock(pc uintptr) bool {
	if !atomic.Cas(&m.locked, 0, 1) {
		return false
	}
	if m.needsAdmission() && !m.admitWriter(DGTrying, pc) {
		m.unlockHere(0)
		return false
	}
	return true
}

func (m *DGRWMutex) ofCopy() *dgCopyRWMutex { return (*dgCopyRWMutex)(unsafe.Pointer(m)) }

func (m *dgCopyRWMutex) readLock(trying DGLockUse, pc uintptr) bool {
	if atomic.Xadd(&m.readers, 1); atomic.Load(&m.writer) != dgNoWriter {
		if m.removeReader(); trying != 0 {
			return false
		}
		m.lockHere(pc)
		atomic.Xadd(&m.readers, 1)
		m.unlockHere(DGOfRWMutex)
	}

	if m.needsAdmission() && !m.admitReader(DGOfRWMutex|DGForReading|trying, pc) {
		m.removeReader()
		return false
	}
	return true
}

func (m *dgCopyRWMutex) readUnlock() {
	m.beforeUnlock(DGOfRWMutex | DGForReading)
	if !m.isOnPrivateCard() && !getg().dg.locks.removeLatest(&m.dgCopyMutex) {
		m.noteReadUnlock()
	}
	m.removeReader()
}

func (m *dgCopyRWMutex) removeReader() {
	left := int32(atomic.Xadd(&m.readers, -1))
	if left < 0 {
		DGFatal(dgNoReaders)
	}
	if left == 0 && atomic.Load(&m.writer) == dgWriterWaits {
		dgWakeOne(unsafe.Pointer(&m.writer))
	}
	if m.mayBeWanted() {
		m.afterUnlock(DGOfRWMutex)
	}
}

func (m *dgCopyRWMutex) writeLock(pc uintptr) {
	if !atomic.Cas(&m.locked, 0, 1) {
		m.lockHere(pc)
	}
	atomic.Store(&m.writer, dgWriterWaits)
	hasReaders := func() bool { return atomic.Load(&m.readers) != 0 }
	for hasReaders() {
		dgBeginLockWait(&m.dgCopyMutex, pc)
		dgSleep(unsafe.Pointer(&m.writer), dgSleeper{}, waitReasonSyncRWMutexLock, hasReaders)
		dgEndLockWait()
	}

	atomic.Store(&m.writer, dgWriterHolds)
	if m.needsAdmission() {
		m.admitWriter(DGOfRWMutex, pc)
	}
}

func (m *dgCopyRWMutex) tryWriteLock(pc uintptr) bool {
	if !atomic.Cas(&m.locked, 0, 1) {
		return false
	}
	atomic.Store(&m.writer, dgWriterHolds)
	if atomic.Load(&m.readers) != 0 || m.needsAdmission() && !m.admitWriter(DGOfRWMutex|DGTrying, pc) {
		m.removeWriter()
		return false
	}
	return true
}

func (m *dgCopyRWMutex) writeUnlock() {
	m.beforeUnlock(DGOfRWMutex)
	m.removeWriter()
}

func (m *dgCopyRWMutex) removeWriter() {
	if atomic.Xchg(&m.writer, dgNoWriter) != dgWriterHolds {
		DGFatal("sync: Unlock of unlocked RWMutex")
	}
	m.unlockHere(DGOfRWMutex)
}

// DGLockHolders counts the goroutines that hold a lock within this copy, whether or not they are admitted.
func DGLockHolders(lock unsafe.Pointer, isRWMutex bool) (writers, readers int) {
	if !isRWMutex {
		return int(atomic.Load((*uint32)(lock))), 0
	}
	m := (*dgCopyRWMutex)(lock)
	return bool2int(atomic.Load(&m.writer) == dgWriterHolds), int(atomic.Load(&m.readers))
}

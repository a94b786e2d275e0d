package runtime

// This file notes which goroutines of a copy hold or await its shared locks, where and since when. copies/long_locks.go
// reads the notes for operators, and a pause learns from them which goroutines to let go on. They can lack a holder, so they
// never show that a lock is free.
//
// A goroutine writes only its own notes, with plain stores and a coarse clock. Go lets any goroutine unlock, which leaves the
// locker a stale note. So the reader compares each note with its lock.
//
// Notes that begin only once a lock is suspect would not do: a holder that has panicked has no trace of its Lock by then.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// A dgLockNote does not keep its lock alive, because it may be stale.
type dgLockNote struct {
	lock  uintptr
	pc    uintptr // the return address of the call of Lock
	since uint32  // dgLockClock; 0: the note is void

	reads     bool
	handOvers uint16 // of the lock at that time, if it reads
}

// dgLockNotes is a part of g.
type dgLockNotes struct {
	count   uint32
	held    [4]dgLockNote // the oldest first
	awaited dgLockNote
}

// DGLockTick is the unit of the notes' clock, in nanoseconds.
const DGLockTick = 100e6

// dgLockClock is the time of a note that is made now.
var dgLockClock uint32 = 1

func dgLockTime() uint32 { return atomic.Load(&dgLockClock) }

// DGAdvanceLockClock lets some ticks pass.
func DGAdvanceLockClock(ticks int64) { atomic.Xadd(&dgLockClock, int32(ticks)) }

// dgEndedHolders has the notes of goroutines that have ended. A place is free while its note is void.
var dgEndedHolders [64]struct {
	dgLockNote
	goroutine uint64
}

// makeRoom keeps the outermost lock and the latest ones, for which others are most likely to wait.
func (n *dgLockNotes) makeRoom() {
	if n.count == uint32(len(n.held)) {
		n.removeAt(1)
	}
}

// add follows the admission to a shared lock. There is room.
func (n *dgLockNotes) add(m *dgCopyMutex, pc uintptr, reads bool, handOvers uint16) {
	note := &n.held[n.count%uint32(len(n.held))]
	note.since, note.lock, note.pc, note.reads, note.handOvers = dgLockTime(), uintptr(unsafe.Pointer(m)), pc, reads, handOvers
	n.count++
}

// removeLatest is remove for the usual case, in which the latest note is that of the lock.
func (n *dgLockNotes) removeLatest(m *dgCopyMutex) bool {
	if latest := n.count - 1; latest < uint32(len(n.held)) && n.held[latest].lock == uintptr(unsafe.Pointer(m)) {
		n.count = latest
		return true
	}
	return false
}

// remove reports whether the lock had a note.
func (n *dgLockNotes) remove(m *dgCopyMutex) bool {
	for i := n.count; i > 0; i-- {
		if n.held[i-1].lock == uintptr(unsafe.Pointer(m)) {
			n.removeAt(i - 1)
			return true
		}
	}
	return false
}

func (n *dgLockNotes) removeAt(i uint32) {
	for n.count--; i < n.count; i++ {
		n.held[i] = n.held[i+1]
	}
}

// noteReadUnlock precedes an RUnlock. A caller without a note may be unlocking for any of the present readers.
func (m *dgCopyRWMutex) noteReadUnlock() {
	if !getg().dg.locks.remove(&m.dgCopyMutex) {
		m.handOvers++
	}
}

// dgBeginLockWait precedes a wait for a lock, and dgEndLockWait follows it. Both ignore the upper half's own lock, which a
// goroutine takes while it waits for a token.
func dgBeginLockWait(m *dgCopyMutex, pc uintptr) {
	if gp := getg(); !gp.dg.inside {
		gp.dg.locks.awaited = dgLockNote{lock: uintptr(unsafe.Pointer(m)), pc: pc, since: dgLockTime()}
	}
}

func dgEndLockWait() {
	if gp := getg(); !gp.dg.inside {
		gp.dg.locks.awaited.since = 0
	}
}

// dgKeepLockNotes precedes the end of a goroutine.
func (gp *g) dgKeepLockNotes() {
	const taken = ^uint32(0) // too young for the reader
	for _, note := range gp.dg.locks.held[:gp.dg.locks.count] {
		for i := 0; i < len(dgEndedHolders) && note.since != 0; i++ {
			if place := &dgEndedHolders[i]; atomic.Load(&place.since) == 0 && atomic.Cas(&place.since, 0, taken) {
				place.lock, place.pc, place.reads, place.handOvers = note.lock, note.pc, note.reads, note.handOvers
				place.goroutine = gp.goid
				atomic.Store(&place.since, note.since)
				break
			}
		}
	}
}

// A DGLockUser is a goroutine that waits for a lock, or may hold it.
type DGLockUser struct {
	Goroutine    uint64
	Lock, PC     uintptr
	Waits, Reads bool

	g     *g // nil if it has ended
	note  *dgLockNote
	since uint32
}

// DGScanLockUsers visits the notes that are at least some ticks old, of count goroutines from an index on. It returns the
// index of the next goroutine, or 0 behind the last. The goroutines go on meanwhile.
func DGScanLockUsers(from, count uintptr, ticks uint32, visit func(DGLockUser)) (next uintptr) {
	now := dgLockTime()
	read := func(gp *g, goroutine uint64, note *dgLockNote, waits bool) {
		if since := atomic.Load(&note.since); since != 0 && since <= now && now-since >= ticks {
			user := DGLockUser{goroutine, note.lock, note.pc, waits, note.reads, gp, note, since}
			if atomic.Load(&note.since) == since {
				visit(user)
			}
		}
	}

	all, length := atomicAllG()
	for next = from; next < min(from+count, length); next++ {
		gp := atomicAllGIndex(all, next)
		notes := &gp.dg.locks
		for i := range min(atomic.Load(&notes.count), uint32(len(notes.held))) {
			read(gp, gp.goid, &notes.held[i], false)
		}
		read(gp, gp.goid, &notes.awaited, true)
	}
	if next < length {
		return next
	}

	for i := range dgEndedHolders {
		read(nil, dgEndedHolders[i].goroutine, &dgEndedHolders[i].dgLockNote, false)
	}
	return 0
}

// Age returns the nanoseconds since the note was made.
func (u *DGLockUser) Age() int64 { return int64(dgLockTime()-u.since) * DGLockTick }

// Holds reports whether the lock, which is the one at u.Lock, agrees with the note.
func (u *DGLockUser) Holds(lock unsafe.Pointer, isRWMutex bool) bool {
	if !u.Reads {
		return atomic.Load(&(*dgCopyMutex)(lock).holder) == dgHolderNumberOf(u.Goroutine)
	}
	m := (*dgCopyRWMutex)(lock)
	return isRWMutex && atomic.Load(&m.readers) != 0 && m.handOvers == u.note.handOvers
}

// Void makes later scans pass over a stale note.
func (u *DGLockUser) Void() { atomic.Cas(&u.note.since, u.since, 0) }

// Callers returns the return addresses of the call of Lock, with those of the functions that were inlined there.
func (u *DGLockUser) Callers() (pcs []uintptr) {
	if f := findfunc(u.PC - 1); f.valid() {
		for unwinder, frame := newInlineUnwinder(f, u.PC-1); frame.valid(); frame = unwinder.next(frame) {
			pcs = append(pcs, frame.pc+1)
		}
	}
	return pcs
}

// Locate fills pcs with the goroutine's return addresses. It returns what the goroutine does, and the address of the lock
// for which it waits, or 0. The world is stopped.
func (u *DGLockUser) Locate(pcs []uintptr) (doing string, awaited uintptr) {
	gp := u.g
	if gp == nil || gp.goid != u.Goroutine {
		return "has ended", 0
	}

	switch readgstatus(gp) &^ _Gscan {
	case _Grunnable, _Gpreempted:
		doing = "running"
	case _Gsyscall:
		doing = "syscall"
	case _Gwaiting:
		doing = gp.waitreason.String()
	default:
		return "has ended", 0
	}
	systemstack(func() { gcallers(gp, 0, pcs) })

	switch note := &gp.dg.locks.awaited; {
	case note.since != 0:
		return "waits for a lock", note.lock
	case gp.dg.inside && gp.waitreason == waitReasonSyncCondWait && doing != "running":
		return "waits for a shared channel or the hub", 0 // see DGPark
	}
	return doing, 0
}

package runtime

// This file has the atomic operations. One on a shared word needs the word's token in this
// process; the value travels with commits, like all memory.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// DGAccess says what a goroutine needs a word's token for.
type DGAccess uint8

// The kinds of access.
const (
	DGRead    DGAccess = iota
	DGWrite            // whatever the value is
	DGWrite64          // DGWrite for a word of 8 bytes
	DGTake             // to lock a mutex: the token is of no use while another process has it locked

	// With these, several processes can change a word at once: see member/sums.go.
	DGAddTo32 // an addition whose result is unused
	DGAddTo64
	DGCountReader // DGAddTo32 for the readers of a DGRWMutex

	DGGive // DGWrite to unlock a mutex
)

// DGOp is an operation that changes a word.
type DGOp uint8

// The operations. DGAdd returns the new value, DGCompareAndSwap 1 or 0, the others the old value.
const (
	DGAdd DGOp = iota
	DGSwap
	DGCompareAndSwap
	DGAnd
	DGOr
)

// dgTokens caches the addresses of words whose tokens are here and wanted nowhere else. The two
// lowest bits say what is allowed: 0 everything, 1 loads, 2 and 3 additions (dgAdditionEntry). So a word
// that package unsafe has left unaligned is never cached.
var dgTokens [1 << 16]uintptr

//go:nosplit
func dgTokenEntry(p unsafe.Pointer) *uintptr { return &dgTokens[uint16(uintptr(p)>>2^uintptr(p)>>18)] }

// DGCacheToken lets operations on a word take the fast path.
func DGCacheToken(p unsafe.Pointer, write bool) {
	if uintptr(p)%4 == 0 {
		atomic.Storeuintptr(dgTokenEntry(p), uintptr(p)|uintptr(bool2int(!write)))
	}
}

// DGUncacheToken undoes DGCacheToken, as of the next DGFence.
func DGUncacheToken(p unsafe.Pointer) { atomic.Storeuintptr(dgTokenEntry(p), 0) }

// DGCachedToken reports which operations on a word the cache of tokens lets take the fast path.
func DGCachedToken(p unsafe.Pointer) (mayLoad, mayChange bool) {
	entry := atomic.Loaduintptr(dgTokenEntry(p))
	return entry&^1 == uintptr(p), entry == uintptr(p)
}

// dgMayChange reports whether a word may be changed at once, before any call.
//
//go:nosplit
func dgMayChange(p unsafe.Pointer) bool {
	state := dgCards[DGCard(p)]
	return state == dgPrivate || state&getg().dg.stopsAt == 0 && *dgTokenEntry(p) == uintptr(p) && getg().dg.step.burst == nil
}

// dgAdditionEntry is the entry of dgTokens that allows only additions without a result, to an aligned
// word of 4 or 8 bytes.
//
//go:nosplit
func dgAdditionEntry(p unsafe.Pointer, width uint8) uintptr { return uintptr(p) | 2 | uintptr(width/8) }

// DGCacheAddition lets additions without a result take the fast path, and no other operation.
func DGCacheAddition(p unsafe.Pointer, width uint8) {
	if uintptr(p)%4 == 0 {
		atomic.Storeuintptr(dgTokenEntry(p), dgAdditionEntry(p, width))
	}
}

// DGCachedAddition returns the width that DGCacheAddition has cached for a word, or 0.
func DGCachedAddition(p unsafe.Pointer) (width uint8) {
	if entry := atomic.Loaduintptr(dgTokenEntry(p)); entry&^1 == uintptr(p)+2 {
		return 4 << (entry & 1)
	}
	return 0
}

// dgMayAdd reports whether an addition without a result may be made at once, before any call.
//
//go:nosplit
func dgMayAdd(p unsafe.Pointer, width uint8) bool {
	state := dgCards[DGCard(p)]
	if state == dgPrivate {
		return true
	}
	entry := *dgTokenEntry(p)
	return state&getg().dg.stopsAt == 0 && (entry == dgAdditionEntry(p, width) || entry == uintptr(p)) && getg().dg.step.burst == nil
}

// dgMayLoad reports whether a word may be loaded at once, before any call.
//
//go:nosplit
func dgMayLoad(p unsafe.Pointer) bool {
	gp := getg()
	return dgCards[DGCard(p)] == dgPrivate ||
		*dgTokenEntry(p)|uintptr(bool2int(gp.dg.stopsAt == dgUnwatched)) == uintptr(p)|1 && gp.dg.step.burst == nil
}

// dgHold is what keeps a word from leaving during one operation.
type dgHold uint8

const (
	dgNotHeld dgHold = iota // the fast path
	dgPinned                // the goroutine cannot be preempted, so DGFence waits
	dgLocked                // the goroutine holds the lock of the upper half
)

// dgAcquire is the slow path of an atomic operation.
func dgAcquire(p unsafe.Pointer, access DGAccess) dgHold {
	if dgIsPrivateWord(p) {
		return dgNotHeld // a private word on a card with shared ones, or a bad address
	}

	// Of the code that cannot block, only sync.Pool uses shared objects, and in them only
	// fields that each process has for itself.
	canBlock := dgCanBlock()
	mp := acquirem()
	if !canBlock {
		return dgPinned
	}

	if access == DGRead && dgUseInBurst(p, 0) != nil {
		return dgPinned
	}

	hold := dgPinned
	if dgIsCachedFor(p, access) && getg().dg.step.burst == nil {
		DGNoteEffect()
	} else {
		releasem(mp)
		DGUpper.AcquireWord(noescape(p), access)
		hold = dgLocked
	}
	if access != DGRead && !DGSteps { // with steps, the upper half has marked the word
		DGHeat(DGCard(p))
	}
	return hold
}

// dgIsCachedFor reports whether the cache of tokens allows an access that may have an effect.
//
//go:nosplit
func dgIsCachedFor(p unsafe.Pointer, access DGAccess) bool {
	switch entry := *dgTokenEntry(p); {
	case entry == uintptr(p):
		return true
	case access == DGAddTo32, access == DGCountReader:
		return entry == dgAdditionEntry(p, 4)
	default:
		return access == DGAddTo64 && entry == dgAdditionEntry(p, 8)
	}
}

func (hold dgHold) release() {
	if hold != dgNotHeld {
		hold.releaseHeld()
	}
}

//go:noinline
func (hold dgHold) releaseHeld() {
	if hold == dgPinned {
		releasem(getg().m)
	} else {
		DGUpper.Unlock()
	}
}

// DGLoad32 loads a word. Like the following functions it must stay code of package runtime, which
// signals do not preempt.
//
//go:noinline
func DGLoad32(p unsafe.Pointer) uint32 {
	hold := dgNotHeld
	if !dgMayLoad(p) {
		hold = dgAcquire(p, DGRead)
	}
	v := atomic.Load((*uint32)(p))
	hold.release()
	return v
}

// DGLoad64 loads a word.
//
//go:noinline
func DGLoad64(p unsafe.Pointer) uint64 {
	hold := dgNotHeld
	if !dgMayLoad(p) {
		hold = dgAcquire(p, DGRead)
	}
	v := atomic.Load64((*uint64)(p))
	hold.release()
	return v
}

// DGLoadPointer loads a pointer.
//
//go:noinline
func DGLoadPointer(p unsafe.Pointer) unsafe.Pointer {
	hold := dgNotHeld
	if !dgMayLoad(p) {
		hold = dgAcquire(p, DGRead)
	}
	v := atomic.Loadp(p)
	hold.release()
	return v
}

// DGChange32 changes a word. Only DGCompareAndSwap uses old.
//
//go:noinline
func DGChange32(op DGOp, p unsafe.Pointer, old, v uint32) uint32 {
	dgCountLock(p)
	DGEndStepOutsideSection()
	hold := dgNotHeld
	if !dgMayChange(p) {
		if result, performed := dgChangeAtHome(p, DGWordChange{Op: op, Old: uint64(old), Value: uint64(v)}); performed {
			return uint32(result)
		}
		hold = dgAcquire(p, DGWrite)
	}

	switch word := (*uint32)(p); op {
	case DGAdd:
		v = atomic.Xadd(word, int32(v))
	case DGSwap:
		v = atomic.Xchg(word, v)
	case DGCompareAndSwap:
		v = uint32(bool2int(atomic.Cas(word, old, v)))
	case DGAnd:
		v = atomic.And32(word, v)
	case DGOr:
		v = atomic.Or32(word, v)
	}
	hold.release()
	if getg().dg.watchesExits && (op != DGCompareAndSwap || v != 0) {
		dgAfterWord(p)
	}
	return v
}

// DGChange64 changes a word. Only DGCompareAndSwap uses old.
//
//go:noinline
func DGChange64(op DGOp, p unsafe.Pointer, old, v uint64) uint64 {
	dgCountLock(p)
	DGEndStepOutsideSection()
	hold := dgNotHeld
	if !dgMayChange(p) {
		if result, performed := dgChangeAtHome(p, DGWordChange{Op: op, Wide: true, Old: old, Value: v}); performed {
			return result
		}
		hold = dgAcquire(p, DGWrite64)
	}

	switch word := (*uint64)(p); op {
	case DGAdd:
		v = atomic.Xadd64(word, int64(v))
	case DGSwap:
		v = atomic.Xchg64(word, v)
	case DGCompareAndSwap:
		v = uint64(bool2int(atomic.Cas64(word, old, v)))
	case DGAnd:
		v = atomic.And64(word, v)
	case DGOr:
		v = atomic.Or64(word, v)
	}
	hold.release()
	if getg().dg.watchesExits && (op != DGCompareAndSwap || v != 0) {
		dgAfterWord(p)
	}
	return v
}

// DGCompareAndSwapPointer changes a pointer.
//
//go:noinline
func DGCompareAndSwapPointer(p *unsafe.Pointer, old, v unsafe.Pointer) bool {
	dgCountLock(unsafe.Pointer(p))
	DGEndStepOutsideSection()
	hold := dgNotHeld
	if !dgMayChange(unsafe.Pointer(p)) {
		hold = dgAcquire(unsafe.Pointer(p), DGWrite64)
	}
	swapped := atomic_casPointer(p, old, v)
	hold.release()
	return swapped
}

// DGSwapPointer changes a pointer.
//
//go:noinline
func DGSwapPointer(p *unsafe.Pointer, v unsafe.Pointer) unsafe.Pointer {
	dgCountLock(unsafe.Pointer(p))
	DGEndStepOutsideSection()
	hold := dgNotHeld
	if !dgMayChange(unsafe.Pointer(p)) {
		hold = dgAcquire(unsafe.Pointer(p), DGWrite64)
	}
	old := atomic.Loadp(unsafe.Pointer(p))
	for !atomic_casPointer(p, old, v) {
		old = atomic.Loadp(unsafe.Pointer(p))
	}
	hold.release()
	return old
}

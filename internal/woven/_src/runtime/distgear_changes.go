package runtime

// This file has what compiled code calls for the frequent atomic changes. Each function is a fast
// path, as DGFence describes it, in front of the general one in distgear_atomic.go.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgChangesAtOnce reports whether a change needs neither the upper half nor to be counted.
//
//go:nosplit
func dgChangesAtOnce(p unsafe.Pointer) bool {
	return getg().dg.probe == nil && !getg().dg.step.open && dgMayChange(p) && !getg().dg.watchesExits
}

// dgIsPrivateNeighbour is dgChangesAtOnce for a private word on a card with shared objects.
//
//go:nosplit
func dgIsPrivateNeighbour(p unsafe.Pointer) bool {
	return getg().dg.probe == nil && !getg().dg.step.open && dgIsPrivateWord(p)
}

// DGAdd32 adds to a word and returns the result.
//
//go:noinline
func DGAdd32(p unsafe.Pointer, delta uint32) uint32 {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Xadd((*uint32)(p), int32(delta))
	}
	return DGChange32(DGAdd, p, 0, delta)
}

// DGAddOnly32 is DGAdd32 for a caller that does not use the result, which means nothing.
//
//go:noinline
func DGAddOnly32(p unsafe.Pointer, delta uint32) uint32 {
	if getg().dg.step.open {
		if word := dgUseInBurst(p, 4); word != nil {
			word.Added += uint64(delta)
			return atomic.Xadd((*uint32)(p), int32(delta))
		}
		dgFinishStep(false)
	}
	if dgMayAdd(p, 4) || dgIsPrivateWord(p) {
		return atomic.Xadd((*uint32)(p), int32(delta))
	}

	hold := dgAcquire(p, DGAddTo32)
	atomic.Xadd((*uint32)(p), int32(delta))
	if hold == dgLocked {
		DGLatestAddition = uint64(delta)
	}
	hold.release()
	return 0
}

// DGSwap32 stores a word and returns the old value.
//
//go:noinline
func DGSwap32(p unsafe.Pointer, v uint32) uint32 {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Xchg((*uint32)(p), v)
	}
	return DGChange32(DGSwap, p, 0, v)
}

// DGCompareAndSwap32 stores a word if it is old.
//
//go:noinline
func DGCompareAndSwap32(p unsafe.Pointer, old, v uint32) bool {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Cas((*uint32)(p), old, v)
	}
	return DGChange32(DGCompareAndSwap, p, old, v) != 0
}

// DGAdd64 adds to a word and returns the result.
//
//go:noinline
func DGAdd64(p unsafe.Pointer, delta uint64) uint64 {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Xadd64((*uint64)(p), int64(delta))
	}
	return DGChange64(DGAdd, p, 0, delta)
}

// DGAddOnly64 is DGAdd64 for a caller that does not use the result, which means nothing.
//
//go:noinline
func DGAddOnly64(p unsafe.Pointer, delta uint64) uint64 {
	if getg().dg.step.open {
		if word := dgUseInBurst(p, 8); word != nil {
			word.Added += delta
			return atomic.Xadd64((*uint64)(p), int64(delta))
		}
		dgFinishStep(false)
	}
	if dgMayAdd(p, 8) || dgIsPrivateWord(p) {
		return atomic.Xadd64((*uint64)(p), int64(delta))
	}

	hold := dgAcquire(p, DGAddTo64)
	atomic.Xadd64((*uint64)(p), int64(delta))
	if hold == dgLocked {
		DGLatestAddition = delta
	}
	hold.release()
	return 0
}

// DGSwap64 stores a word and returns the old value.
//
//go:noinline
func DGSwap64(p unsafe.Pointer, v uint64) uint64 {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Xchg64((*uint64)(p), v)
	}
	return DGChange64(DGSwap, p, 0, v)
}

// DGCompareAndSwap64 stores a word if it is old.
//
//go:noinline
func DGCompareAndSwap64(p unsafe.Pointer, old, v uint64) bool {
	if dgChangesAtOnce(p) || dgIsPrivateNeighbour(p) {
		return atomic.Cas64((*uint64)(p), old, v)
	}
	return DGChange64(DGCompareAndSwap, p, old, v) != 0
}

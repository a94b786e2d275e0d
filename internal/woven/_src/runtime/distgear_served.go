package runtime

// This file lets the upper half perform an atomic change in another process.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// DGWordChange is a call of DGChange32 or DGChange64, without its word.
type DGWordChange struct {
	Op         DGOp
	Wide       bool // the word has 64 bits
	Old, Value uint64
}

// dgChangeAtHome precedes dgAcquire. If it has not performed the change, nothing has happened.
func dgChangeAtHome(p unsafe.Pointer, change DGWordChange) (result uint64, performed bool) {
	if !DGInMember() || *dgTokenEntry(p) == uintptr(p) || !DGIsShared(p) {
		return 0, false
	}
	return DGUpper.ChangeAtHome(noescape(p), change)
}

// Load returns the value of the word.
func (c DGWordChange) Load(p unsafe.Pointer) uint64 {
	if c.Wide {
		return atomic.Load64((*uint64)(p))
	}
	return uint64(atomic.Load((*uint32)(p)))
}

// Apply changes a word whose token is held. It returns what DGChange32 or DGChange64 would.
func (c DGWordChange) Apply(p unsafe.Pointer) uint64 {
	for {
		old := c.Load(p)
		next, result := c.Value, old
		switch c.Op {
		case DGAdd:
			next += old
			result = next
		case DGCompareAndSwap:
			if old != c.Old {
				return 0
			}
			result = 1
		case DGAnd:
			next &= old
		case DGOr:
			next |= old
		}

		// Goroutines of this process may be changing the word on the fast path.
		if c.Wide && atomic.Cas64((*uint64)(p), old, next) || !c.Wide && atomic.Cas((*uint32)(p), uint32(old), uint32(next)) {
			return result
		}
	}
}

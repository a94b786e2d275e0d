package runtime

// This file marks hollow objects. Such an object has its address, so pointers to it can be copied,
// compared and hashed, but its content is still on the hub's disk. Compiled code asks here before it
// follows a pointer to a linked type, or gives it another type.

import (
	"internal/abi"
	"internal/goarch"
	"internal/runtime/atomic"
	"unsafe"
)

// DGLinkedFlag marks the types whose objects may be hollow. The compiler sets it.
const DGLinkedFlag abi.TFlag = 1 << 7

// dgArenaHollow has a bit for each word.
type dgArenaHollow [heapArenaBytes / goarch.PtrSize / 8]uint8

// dgAnyHollow is set for good when the first object becomes hollow.
var dgAnyHollow bool

// dgArenaAt returns the arena of the heap at an address, which may be any number, or nil.
func dgArenaAt(address uintptr) *heapArena {
	index := arenaIndex(address)
	if index >= 1<<arenaBits {
		return nil
	}
	return mheap_.arenas[index.l1()][index.l2()]
}

// DGIsHollow reports whether p points into a hollow object.
func DGIsHollow(p unsafe.Pointer) bool {
	arena, word := dgArenaAt(uintptr(p)), uintptr(p)%heapArenaBytes/goarch.PtrSize
	return arena != nil && atomic.Load8(&arena.dgHollow[word/8])>>(word%8)&1 != 0
}

// DGSetHollow marks an object or takes the mark away, which must happen before the object is freed.
// Only the holder of the upper half's lock calls it; any goroutine reads the marks.
func DGSetHollow(start unsafe.Pointer, size uintptr, hollow bool) {
	if !dgAnyHollow { // all processors read the flag all the time, so it is written once
		dgAnyHollow = true
	}

	// Readers must see the content before the mark goes, and the mark before a pointer to the object.
	publicationBarrier()
	for address := uintptr(start); address < uintptr(start)+size; address += goarch.PtrSize {
		word := address % heapArenaBytes / goarch.PtrSize
		if bits := &dgArenaAt(address).dgHollow[word/8]; hollow {
			*bits |= 1 << (word % 8)
		} else {
			*bits &^= 1 << (word % 8)
		}
	}
	publicationBarrier()
}

// DGFollow returns when the object that p points into has its content.
func DGFollow(p unsafe.Pointer) {
	if dgAnyHollow {
		dgFollow(p)
	}
}

func dgFollow(p unsafe.Pointer) {
	if DGIsHollow(p) {
		DGUpper.FillHollow(noescape(p))
	}
}

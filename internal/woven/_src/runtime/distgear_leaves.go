package runtime

// This file is the barrier for a leaf: assembly that runs no other code, and writes only memory
// without pointers that it is given. distgear_unseen.go has the barrier for all other assembly.
//
// Compiled code puts the writes into the goroutine, and takes them out after the call. A cool-down
// heats them again meanwhile. Calls of leaves do not nest, so that takes only a few stores, and the
// runtime is called only for memory on a card with shared objects.

import (
	"internal/runtime/atomic"
	"unsafe"
)

const dgMostLeafWrites = 4

// dgAnnounceLeaf heats the writes of the leaf that the goroutine is about to call.
//
//go:nosplit
func dgAnnounceLeaf() {
	// A short write to hot or owned cards is the usual case: one load has the states of its cards.
	gp := getg()
	if gp.dg.leafCount == 1 {
		w := gp.dg.leafWrites[0]
		if card := dgCardAt(w.start); w.size <= 7*DGCardSize && card < DGCardCount-8 {
			stops := 0x0101010101010101 * uint64(gp.dg.stopsAt)
			further := (w.start%DGCardSize + w.size - 1) / DGCardSize
			if *(*uint64)(unsafe.Pointer(&dgCards[card]))&stops<<((56-8*further)%64) == 0 {
				return
			}
		}
	}
	dgHeatLeaf(gp)
}

func dgHeatLeaf(gp *g) {
	for _, w := range gp.dg.leafWrites[:gp.dg.leafCount] {
		if w.size == 0 || dgCards[dgCardAt(w.start)] == dgPrivate {
			continue
		}
		if w = w.widened(); gp.dg.stopsAt == dgUnwatched && w.size == DGWholeObject && dgIsHotObject(w.start) {
			continue
		}
		if dgIsSharedAddress(w.start) {
			gp.dgNoteUnseen(w)
		}
	}
}

// widened replaces a long write up to the end of its object by the whole object, which is quicker to
// announce again. That is the capacity of a slice of a large buffer, of which little may be written.
func (w dgWrite) widened() dgWrite {
	if w.size <= 16*DGCardSize || w.size == DGWholeObject {
		return w
	}
	if span := dgSpanOfHeap(w.start); span != nil {
		if end := span.base() + (span.objIndex(w.start)+1)*span.elemsize; w.start+w.size+pageSize >= end {
			w.size = DGWholeObject
		}
	}
	return w
}

// dgIsHotObject reports whether an address is known to be in an object that is hot as a whole.
func dgIsHotObject(address uintptr) bool {
	span := dgSpanOfHeap(address)
	if span == nil {
		return false
	}
	start := span.base() + span.objIndex(address)*span.elemsize
	return atomic.Loaduintptr(dgHotObjectEntry(start)) == start
}

// dgMayWriteNamed precedes a leaf that may write the variables which assembly names. They are
// always hot.
func dgMayWriteNamed() {
	if len(dgNamedByAssembly) > 0 {
		getg().dgNoteMarkedWrite()
	}
}

// dgMayReadThrough precedes assembly that may read all that a pointer leads to, but writes none of it.
func dgMayReadThrough(p unsafe.Pointer) {
	if dgAnyHollow { // the search loads the objects that it meets
		DGBeginUnseen()
		dgMayWriteThrough(p)
		DGEndUnseen()
	}
}

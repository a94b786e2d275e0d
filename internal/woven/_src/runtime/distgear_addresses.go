package runtime

// This file notes the objects whose addresses the program has turned into numbers or text, perhaps to tell
// them apart. A process keeps its copy of such an object while any other reaches it. Otherwise the object
// could come back at another address, and a second one could get the first address meanwhile.
//
// The note is on the span, where it takes no memory. So the object's neighbours are kept too.

import "unsafe"

// DGExposeAddress notes an address, which may be any number. It does not move the stack, to which the caller's
// other numbers may point.
//
//go:nosplit
func DGExposeAddress(address uintptr) {
	if span := dgSpanOfHeap(address); span != nil {
		getg().dg.knowsAddresses = true
		if !span.dgTags.exposed {
			span.dgTags.exposed = true
		}
	}
}

// DGMayBeExposed reports whether DGExposeAddress was called for an object on the heap, or for a neighbour.
func DGMayBeExposed(start unsafe.Pointer) bool { return dgSpanOf(uintptr(start)).dgTags.exposed }

// DGSetKnowsAddresses sets whether the goroutine has seen an address, and so must not move. It returns the old state.
func DGSetKnowsAddresses(knows bool) (knew bool) {
	knew, getg().dg.knowsAddresses = getg().dg.knowsAddresses, knows
	return knew
}

package runtime

// This file provides the memory through which large amounts of data pass. Faulting in small pages
// costs more than all copies of the data together, so it asks for huge ones where they will be filled.

import "unsafe"

// DGBlockSize is the size of a huge page on most systems.
const DGBlockSize = 2 << 20

func dgHasHugePages() bool { return physHugePageSize == DGBlockSize && debug.disablethp == 0 }

// DGMapBlock returns zeroes outside the heap, so that they do not delay the next garbage collection
// and can be freed at once. The size is a multiple of the page size.
func DGMapBlock(size uintptr, huge bool) unsafe.Pointer {
	if !huge || !dgHasHugePages() {
		return dgMustHave(sysAlloc(size, &memstats.other_sys, "distgear"))
	}

	// A huge page must be aligned, so this takes more and cuts off both ends.
	p := dgMustHave(sysAlloc(size+DGBlockSize, &memstats.other_sys, "distgear"))
	before := alignUp(uintptr(p), DGBlockSize) - uintptr(p)
	if before > 0 {
		DGUnmapBlock(p, before)
	}
	DGUnmapBlock(add(p, before+size), DGBlockSize-before)

	DGWillFill(add(p, before), size)
	return add(p, before)
}

// DGUnmapBlock frees what DGMapBlock has returned.
func DGUnmapBlock(p unsafe.Pointer, size uintptr) { sysFree(p, size, &memstats.other_sys) }

// DGWillFill asks for huge pages for the aligned blocks within a range.
func DGWillFill(p unsafe.Pointer, size uintptr) {
	if start, end := alignUp(uintptr(p), DGBlockSize), alignDown(uintptr(p)+size, DGBlockSize); start < end && dgHasHugePages() {
		madvise(add(p, start-uintptr(p)), end-start, _MADV_HUGEPAGE)
	}
}

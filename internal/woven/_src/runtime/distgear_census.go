package runtime

// This file finds the objects that only paged maps lead to. Like a survey it hides a table for one
// garbage collection. But the objects are private and listed nowhere, so it keeps all mark bits as
// they are before the table is marked.

import "unsafe"

// dgArenaMarks holds the mark bits of each span, at the span's first page.
type dgArenaMarks [pagesPerArena][pageSize / dgGranule / 8]uint8

// dgCensus is set by the holder of the upper half's lock, which then waits in GC. The collector
// advances it with the world stopped.
var dgCensus struct {
	table uintptr // a number, so that it is no root; 0: nothing is hidden
	cycle uint32  // the first that has begun without the table

	specialsMarked bool // dgMarkWatchedObjects has run in that cycle
	done           bool // the marks of that cycle are kept
}

// DGCensus finds out what the process reaches by other ways than *table, for DGWasReached.
func DGCensus(table *unsafe.Pointer) {
	mp := acquirem() // no cycle begins or ends meanwhile
	dgCensus.cycle = work.cycles.Load() + 1
	dgCensus.specialsMarked, dgCensus.done = false, false
	dgCensus.table, *table = uintptr(*table), nil
	releasem(mp)

	GC()

	mp = acquirem()
	*table = *(*unsafe.Pointer)(unsafe.Pointer(&dgCensus.table))
	dgCensus.table = 0
	releasem(mp)
}

// DGWasReached reports whether p points into an object on the heap that the last census has
// reached. The object must be older than the census.
func DGWasReached(p unsafe.Pointer) bool {
	span := dgSpanOfHeap(uintptr(p))
	if span == nil {
		return false
	}
	i := span.objIndex(uintptr(p))
	return dgKeptMarks(span)[i/8]>>(i%8)&1 != 0
}

func dgKeptMarks(span *mspan) []uint8 {
	return dgArenaAt(span.base()).dgMarks[span.base()%heapArenaBytes/pageSize][:]
}

// dgAdvanceCensus runs before the collector's last look for work, which finds what is added here.
func dgAdvanceCensus() {
	if dgCensus.table == 0 || !sched.gcwaiting.Load() {
		return
	}
	if work.cycles.Load() == dgCensus.cycle && !dgCensus.done {
		if !dgCensus.specialsMarked {
			dgCensus.specialsMarked = true
			dgMarkWatchedObjects()
		}

		// While work is left, the marks are not final. The collector goes on, and comes here again.
		for _, pp := range allp {
			if wbBufFlush1(pp); !pp.gcw.empty() {
				return
			}
		}

		for _, span := range mheap_.allspans {
			if span.state.get() == mSpanInUse {
				copy(dgKeptMarks(span), unsafe.Slice(span.markBitsForIndex(0).bytep, (span.nelems+7)/8))
			}
		}
		dgCensus.done = true
	}

	// No cycle may end without the table, also not an earlier or a later one: it would free the entries.
	shade(dgCensus.table)
}

// dgMarkWatchedObjects marks the objects whose eviction the program would take for their death.
func dgMarkWatchedObjects() {
	for _, span := range mheap_.allspans {
		for s := span.specials; s != nil && span.state.get() == mSpanInUse; s = s.next {
			if s.kind == _KindSpecialFinalizer || s.kind == _KindSpecialCleanup || s.kind == _KindSpecialWeakHandle {
				shade(span.base() + uintptr(s.offset))
			}
		}
	}
}

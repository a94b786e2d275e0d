package runtime

// This file keeps absent chunks out of the collector's pacing. Go counts them as live memory: it would
// allow as much garbage again, or under a memory limit collect without pause.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgVacant counts the bytes of the heap that are allocated but take no memory.
var dgVacant struct {
	bytes atomic.Int64

	// The other fields change with the world stopped, and abandoned also under dgLazy.lock.
	marked    uint64   // how many of them the last collection has taken for live
	abandoned [2]int64 // how many are garbage that the next collection frees, and the one after it
}

// dgAbandonVacant notes that an absent chunk will never arrive. The caller cannot be preempted.
func dgAbandonVacant(size uintptr) {
	dgVacant.abandoned[bool2int(gcphase != _GCoff)] += int64(size)
}

// dgNoteMarked runs at the end of a collection, which has found so many bytes live.
func dgNoteMarked(live uint64) {
	left := dgVacant.bytes.Add(-dgVacant.abandoned[0])
	dgVacant.abandoned = [2]int64{dgVacant.abandoned[1], 0}
	dgVacant.marked = min(uint64(left), live)
}

// commit applies GOGC only to the part of the heap that takes memory.
func (c *gcControllerState) commit(isSweepDone bool) {
	c.commitNative(isSweepDone)

	if vacant, percent := dgVacant.marked, c.gcPercent.Load(); vacant > 0 && percent >= 0 {
		live := c.heapMarked - vacant
		goal := live + (live+c.lastStackScan.Load()+c.globalsScan.Load())*uint64(percent)/100
		c.gcPercentHeapGoal.Store(vacant + max(goal, c.heapMinimum))
	}
}

// dgRaiseLimit adds the vacant bytes to the memory limit, with the headroom that Go deducts for them.
func dgRaiseLimit(limit int64) int64 {
	vacant := dgVacant.bytes.Load()
	extra := vacant * 100 / (100 - memoryLimitHeapGoalHeadroomPercent)

	// Go also counts the marks of their arenas, a fortieth of their size, which are never touched either.
	extra += vacant / heapArenaBytes * int64(unsafe.Sizeof(dgArenaMarks{})+unsafe.Sizeof(dgArenaHollow{}))
	return min(limit, 1<<63-1-extra) + extra
}

// DGHeapSize returns the bytes in use, and those that the last garbage collection has left. Absent
// chunks count for neither.
func DGHeapSize() (now, live uint64) {
	vacant := uint64(dgVacant.bytes.Load())
	now, live = gcController.heapLive.Load(), gcController.heapMarked
	return now - min(now, vacant), live - min(live, vacant, dgVacant.marked)
}

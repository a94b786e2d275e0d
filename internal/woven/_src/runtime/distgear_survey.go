package runtime

// This file finds the shared objects that this process no longer reaches, without freeing them:
// another process may. For one garbage collection the upper half's table is hidden. When marking
// has run out of work, what is unmarked is unreachable; then the table is marked after all.

import (
	"internal/goarch"
	"internal/runtime/syscall/linux"
	"unsafe"
)

// DGAddressInRecord is the offset at which the upper half's record of an object has its address.
const DGAddressInRecord = 8

// dgSurvey is set by the holder of the upper half's lock. The collector
// advances it with the world stopped.
var dgSurvey struct {
	table   uintptr // a number, so that it is no root; 0: nothing is hidden
	records uintptr // as given to DGBeginSurvey
	reached []bool
	cycle   uint32 // the first that has begun without the table
	done    bool   // reached is final

	markWatched bool // dgMarkWatchedObjects has yet to run
}

// DGBeginSurvey has the next garbage collection set reached for the objects that anything but *table leads
// to. records is the address of an array with the address of a record wherever reached is not set yet. If
// the table leads to private objects, markWatched must be set: a weak pointer could bring one of them back.
//
// Until DGEndSurvey, *table is nil. What it leads to is not freed, and may be used by way of its address.
//
//go:noinline
func DGBeginSurvey(table *unsafe.Pointer, records uintptr, reached []bool, markWatched bool) {
	mp := acquirem() // no cycle begins or ends meanwhile
	dgSurvey.records, dgSurvey.reached, dgSurvey.markWatched = records, reached, markWatched
	dgSurvey.cycle, dgSurvey.done = work.cycles.Load()+1, false
	dgSurvey.table, *table = uintptr(*table), nil
	releasem(mp)
}

// DGSurveyIsDone reports whether reached is final. That changes only with the world stopped.
//
//go:noinline
func DGSurveyIsDone() bool { return dgSurvey.done }

// DGEndSurvey follows a whole garbage collection, and puts the table back.
func DGEndSurvey(table *unsafe.Pointer) {
	mp := acquirem()
	*table = *(*unsafe.Pointer)(unsafe.Pointer(&dgSurvey.table))
	dgSurvey.table, dgSurvey.reached = 0, nil
	releasem(mp)
}

// dgBeforeMarkingEnds runs before the collector's last look for work, which finds what is added here.
func dgBeforeMarkingEnds() {
	if dgSurvey.table == 0 || !sched.gcwaiting.Load() {
		return
	}
	for work.cycles.Load() == dgSurvey.cycle && !dgSurvey.done {
		if dgSurvey.markWatched {
			dgSurvey.markWatched = false
			dgMarkWatchedObjects()
		}

		// While work is left, the marks are not final. The collector goes on, and comes here again.
		for _, pp := range allp {
			if wbBufFlush1(pp); !pp.gcw.empty() {
				return
			}
		}
		dgSurvey.done = !dgSurveyStep()
	}

	// No cycle may end without the table, also not an earlier or a later one: it would free the objects.
	shade(dgSurvey.table)
}

// dgSurveyStep sets reached for the objects that are marked, and marks those that must stay. It reports
// whether it has marked any, since what those lead to is then reached too.
func dgSurveyStep() (marked bool) {
	var span *mspan // of the last object, and mostly of the next
	for i, reached := range dgSurvey.reached {
		if reached {
			continue
		}
		record := *(*uintptr)(add(nil, dgSurvey.records+8*uintptr(i)))
		address := *(*uintptr)(add(nil, record+DGAddressInRecord))
		if span == nil || address < span.base() || address >= span.limit {
			span = dgSpanOfHeap(address)
		}

		if span == nil || span.markBitsForIndex(span.objIndex(address)).isMarked() {
			dgSurvey.reached[i] = true
		} else if span.dgMustStay(address) {
			shade(address)
			dgSurvey.reached[i] = true
			marked = true
		}
	}
	return marked
}

// dgMustStay reports whether an unreachable object has changes that other processes have yet to get,
// or a weak pointer that could bring it back.
func (span *mspan) dgMustStay(address uintptr) bool {
	for s := span.specials; s != nil; s = s.next {
		if s.kind == _KindSpecialWeakHandle && uintptr(s.offset)/span.elemsize == span.objIndex(address) {
			return true
		}
	}

	return DGIndexOnCards(*span.dgTagAt(address)) != 0 && dgHasChanged(span.dgSlotAt(address))
}

// DGCycles returns the number of garbage collections that have begun.
func DGCycles() uint32 { return work.cycles.Load() }

// DGProcessorTime returns the nanoseconds that all threads of the process have run.
func DGProcessorTime() int64 {
	const sysClockGettime, ofProcess = 228*goarch.IsAmd64 + 113*goarch.IsArm64, 2
	var t timespec
	linux.Syscall6(sysClockGettime, ofProcess, uintptr(unsafe.Pointer(&t)), 0, 0, 0, 0)
	return t.tv_sec*1e9 + t.tv_nsec
}

// DGTracesCollector reports whether GODEBUG has gctrace.
func DGTracesCollector() bool { return debug.gctrace > 0 }

// DGCollectorState returns the size of the live heap, and GOGC, which is negative for off.
func DGCollectorState() (liveBytes int64, percent int64) {
	percent = int64(gcController.gcPercent.Load())
	if percent < 0 && gcController.memoryLimit.Load() < 1<<63-1 {
		percent = 100
	}
	_, live := DGHeapSize()
	return int64(live), percent
}

// dgCollectionRequested is a part of GC. The upper half's own calls of GC do not count.
func dgCollectionRequested() {
	if dgCanBlock() {
		DGUpper.Collect()
	}
}

// AddCleanup notes in the Cleanup which process has it, so that any process can stop it.
func AddCleanup[T, S any](ptr *T, cleanup func(S), arg S) Cleanup {
	c := AddCleanupNative(ptr, cleanup, arg)
	c.dgProcess = DGProcess
	return c
}

func (c Cleanup) Stop() {
	if c.dgProcess == 0 || c.dgProcess == DGProcess {
		c.StopNative()
	} else {
		DGUpper.StopCleanup(c.dgProcess, c)
	}
}

package runtime

// This file finds the shared objects that this process no longer reaches, without freeing them:
// another process may. For one garbage collection the upper half's table is hidden. When marking
// has run out of work, what is unmarked is unreachable; then the table is marked after all.

import "unsafe"

// DGSurveyed is a shared object. Its addresses are numbers, so that the collector does not see them.
type DGSurveyed struct {
	Address    uintptr
	Twin, Size uintptr // 0 for a map or a channel
	Reached    bool
}

var dgSurvey struct {
	table   uintptr // 0: nothing is hidden
	objects []DGSurveyed
	cycle   uint32 // the first that has begun without the table
	done    bool
}

// DGSurvey sets Reached of the objects that anything but *table leads to.
func DGSurvey(table *unsafe.Pointer, objects []DGSurveyed) {
	mp := acquirem() // no cycle begins or ends meanwhile
	dgSurvey.objects, dgSurvey.cycle, dgSurvey.done = objects, work.cycles.Load()+1, false
	dgSurvey.table, *table = uintptr(*table), nil
	releasem(mp)

	GC()

	mp = acquirem()
	*table = *(*unsafe.Pointer)(unsafe.Pointer(&dgSurvey.table))
	dgSurvey.table, dgSurvey.objects = 0, nil
	releasem(mp)
}

// dgBeforeMarkingEnds runs before the collector's last look for work, which finds what is added here.
func dgBeforeMarkingEnds() {
	if dgSurvey.table == 0 || !sched.gcwaiting.Load() {
		return
	}
	for work.cycles.Load() == dgSurvey.cycle && !dgSurvey.done {
		for _, pp := range allp {
			if wbBufFlush1(pp); !pp.gcw.empty() {
				return
			}
		}
		dgSurvey.done = !dgSurveyStep()
	}
	shade(dgSurvey.table)
}

// dgSurveyStep reports whether it has marked anything.
func dgSurveyStep() (marked bool) {
	for i := range dgSurvey.objects {
		o := &dgSurvey.objects[i]
		if o.Reached = o.Reached || dgIsMarked(o.Address); !o.Reached && o.mustStay() {
			shade(o.Address)
			o.Reached, marked = true, true
		}
	}
	return marked
}

// dgIsMarked reports true also for what is not on the heap.
func dgIsMarked(address uintptr) bool {
	span := spanOfHeap(address)
	return span == nil || span.markBitsForIndex(span.objIndex(address)).isMarked()
}

// mustStay reports whether an unreachable object has changes that other processes have yet to get,
// or a weak pointer that could bring it back.
func (o *DGSurveyed) mustStay() bool {
	span := spanOfHeap(o.Address)
	for s := span.specials; s != nil; s = s.next {
		if s.kind == _KindSpecialWeakHandle && uintptr(s.offset)/span.elemsize == span.objIndex(o.Address) {
			return true
		}
	}

	for address := o.Address &^ (DGCardSize - 1); o.Twin != 0 && address < o.Address+o.Size; address += DGCardSize {
		if dgCards[uint32(address)>>dgCardShift] == dgHot {
			return !memequal(add(nil, o.Address), add(nil, o.Twin), o.Size)
		}
	}
	return false
}

// DGCollectorState returns the size of the live heap, and GOGC, which is negative for off.
func DGCollectorState() (liveBytes int64, percent int64) {
	percent = int64(gcController.gcPercent.Load())
	if percent < 0 && gcController.memoryLimit.Load() < 1<<63-1 {
		percent = 100
	}
	return int64(gcController.heapMarked), percent
}

func dgCollectionRequested() {
	if dgCanBlock() {
		DGUpper.Collect()
	}
}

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

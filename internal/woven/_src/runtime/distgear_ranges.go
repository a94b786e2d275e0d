package runtime

// This file is the barrier for large writes of the runtime, such as copies.
//
// The goroutine announces such a write and heats its cards, which gives them twins. The cards may
// cool down meanwhile, so it heats them again afterwards; the announcement keeps the twins until
// then. A write to private memory is announced too, because the object may become shared.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// A dgWrite is memory within one object. Its addresses are numbers, and keep nothing alive.
type dgWrite struct{ start, size uintptr }

// DGWholeObject is the size of a write that may be anywhere in its object.
const DGWholeObject = ^uintptr(0)

// dgHotObjects holds objects that are hot as a whole, by their first card.
var dgHotObjects [61]uintptr

func dgHotObjectEntry(start uintptr) *uintptr {
	return &dgHotObjects[dgCardAt(start)%uint32(len(dgHotObjects))]
}

// resolved replaces DGWholeObject, in a write to shared memory, by the object's range.
func (w dgWrite) resolved() dgWrite {
	if w.size != DGWholeObject {
		return w
	}
	if object := DGFind(add(nil, w.start)); object.Start != nil {
		return dgWrite{uintptr(object.Start), object.Size}
	}

	end := w.start
	for end < firstmoduledata.end && DGIsShared(add(nil, end)) {
		end += DGCardSize - end%DGCardSize
	}
	return dgWrite{w.start, end - w.start}
}

// heat heats the cards of a write to shared memory.
func (w dgWrite) heat() {
	if w.size != DGWholeObject {
		DGHeatRange(w.start, w.size)
		return
	}

	mp := acquirem()
	w = w.resolved()
	if known := dgHotObjectEntry(w.start); atomic.Loaduintptr(known) != w.start {
		if DGHeatRange(w.start, w.size); w.start >= firstmoduledata.end {
			atomic.Storeuintptr(known, w.start)
		}
	}
	releasem(mp)
}

// DGHeatRange heats the cards of a range.
func DGHeatRange(start, size uintptr) {
	for address := start &^ (DGCardSize - 1); address < start+size; address += DGCardSize {
		DGHeat(dgCardAt(address))
	}
}

// dgBeforeRange precedes a write of any size within one object, which DGAfterRange must follow.
// What the upper half calls on the way must not replace the announcement of a receive.
func dgBeforeRange(p unsafe.Pointer, size uintptr) {
	if gp := getg(); !gp.dg.inside {
		gp.dg.copying = dgWrite{uintptr(p), size}
	}

	// An object that is just being shared gets all its cards hot anyway.
	if dgCards[DGCard(p)] != dgPrivate {
		if gp, w := getg(), (dgWrite{uintptr(p), size}); gp.dg.stopsAt == dgWatched && size > 0 && !DGIsCopy && !DGCheckpoints {
			systemstack(func() { gp.dgWatchWrite(w, 0) })
		}
		dgMarkOrHeat(p, size, sys.GetCallerPC())

		// Faults would fetch the chunks too. But after one in DC ZVA, with which Go clears memory, qemu 7
		// goes on at the wrong instruction.
		if GOARCH == "arm64" {
			DGFetchRange(uintptr(p), size)
		}
	}
}

func dgMarkOrHeat(p unsafe.Pointer, size, pc uintptr) {
	if gp := getg(); !gp.dgLogsSteps() || gp.dgStopsMarking(size) {
		DGHeatRange(uintptr(p), size)
	} else if w := (dgWrite{uintptr(p), size}); !gp.dgOwns(w) && dgIsSharedAddress(w.start) {
		gp.dgMarkRange(w, gp.dgOrigin(pc))
		gp.dgCountSlowWrite(DGCard(p))
	}
}

// DGAfterRange ends what dgBeforeRange has begun.
func DGAfterRange(p unsafe.Pointer, size uintptr) {
	if dgCards[DGCard(p)] != dgPrivate {
		dgMarkOrHeat(p, size, DGGuarded)
	}
	if gp := getg(); !gp.dg.inside {
		gp.dg.copying.start = 0
	}
	KeepAlive(p) // a survey must find the object reached or changed
}

func dgExtent[T any](p *T) (unsafe.Pointer, uintptr) { return unsafe.Pointer(p), unsafe.Sizeof(*p) }

func dgSliceExtent[T any](s []T) (unsafe.Pointer, uintptr) {
	return unsafe.Pointer(unsafe.SliceData(s)), uintptr(len(s)) * unsafe.Sizeof(s[0])
}

// Next has no deferred call, because the runtime may call it where those are forbidden.
func (ci *Frames) Next() (frame Frame, more bool) {
	dgBeforeRange(dgExtent(ci))
	frame, more = ci.NextNative()
	DGAfterRange(dgExtent(ci))
	return frame, more
}

// Compiled code calls the following in place of the functions without the prefix. The first two
// have a fast path, as DGFence describes it: no card can cool down before that has ended.

func dg_memmove(to, from unsafe.Pointer, size uintptr) {
	if dgCards[DGCard(to)] == dgPrivate {
		memmove(to, from, size)
		return
	}
	dgBeforeRange(to, size)
	memmove(to, from, size)
	DGAfterRange(to, size)
}

func dg_memclrNoHeapPointers(p unsafe.Pointer, size uintptr) {
	if dgCards[DGCard(p)] == dgPrivate {
		memclrNoHeapPointers(p, size)
		return
	}
	dgBeforeRange(p, size)
	memclrNoHeapPointers(p, size)
	DGAfterRange(p, size)
}

func dg_memclrHasPointers(p unsafe.Pointer, size uintptr) {
	dgBeforeRange(p, size)
	memclrHasPointers(p, size)
	DGAfterRange(p, size)
}

func dg_typedmemmove(t *_type, to, from unsafe.Pointer) {
	dgBeforeRange(to, t.Size_)
	typedmemmove(t, to, from)
	DGAfterRange(to, t.Size_)
}

func dg_typedmemclr(t *_type, p unsafe.Pointer) {
	dgBeforeRange(p, t.Size_)
	typedmemclr(t, p)
	DGAfterRange(p, t.Size_)
}

func dg_typedslicecopy(t *_type, to unsafe.Pointer, toLen int, from unsafe.Pointer, fromLen int) int {
	size := t.Size_ * uintptr(min(toLen, fromLen))
	dgBeforeRange(to, size)
	n := typedslicecopy(t, to, toLen, from, fromLen)
	DGAfterRange(to, size)
	return n
}

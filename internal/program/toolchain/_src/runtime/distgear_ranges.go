package runtime

// This file is the barrier for writes that are large or take long: copies, assembly, system calls.
//
// The goroutine announces such a write and heats its cards, which gives them twins. The cards may
// cool down meanwhile, so it heats them again afterwards; the announcement keeps the twins until
// then. A write to private memory is announced too, because the object may become shared.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// A dgWrite is memory within one object. Its addresses are numbers, and keep nothing alive.
type dgWrite struct{ start, size uintptr }

const (
	// DGWholeObject is the size of a write that may be anywhere in its object.
	DGWholeObject = ^uintptr(0)

	// dgMostArguments is the number of pointers to the heap or to variables that one call can announce.
	dgMostArguments = 16
)

// dgArguments is a part of g: the latest arguments of assembly and of system calls. Those of
// assembly stay until others take their places.
type dgArguments struct {
	next    uint8
	stayHot bool
	ring    [dgMostArguments]dgWrite
}

// dgHotObjects holds objects that are hot as a whole, by their first card.
var dgHotObjects [61]uintptr

func dgHotObjectEntry(start uintptr) *uintptr {
	return &dgHotObjects[dgCardAt(start)%uint32(len(dgHotObjects))]
}

//go:nosplit
func (a *dgArguments) push(start, size uintptr) {
	a.ring[a.next%dgMostArguments] = dgWrite{start, size}
	a.next++
}

// dgKeepArgumentsHot precedes assembly that no barrier can follow.
func dgKeepArgumentsHot() { getg().dgArguments.stayHot = true }

// reheat is a part of a cool-down.
func (a *dgArguments) reheat() {
	for i := 0; a.stayHot && i < len(a.ring); i++ {
		if dgIsSharedAddress(a.ring[i].start) {
			a.ring[i].heat()
		}
	}
}

// dgEachAnnounced visits the writes that a goroutine may be making. The world is stopped.
func dgEachAnnounced(gp *g, visit func(dgWrite)) {
	visit(gp.dg.copying)
	if reason := gp.waitreason; readgstatus(gp)&^_Gscan == _Gwaiting &&
		(dgWaitsForGoroutine(reason) || reason == waitReasonSleep || reason == waitReasonIOWait) {
		return
	}

	for _, write := range &gp.dgArguments.ring {
		visit(write)
	}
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
		dgWatchWrite(p, size, 0)
		DGHeatRange(uintptr(p), size)
	}
}

// DGAfterRange ends what dgBeforeRange has begun.
func DGAfterRange(p unsafe.Pointer, size uintptr) {
	if dgCards[DGCard(p)] != dgPrivate {
		DGHeatRange(uintptr(p), size)
	}
	if gp := getg(); !gp.dg.inside {
		gp.dg.copying.start = 0
	}
	KeepAlive(p) // a survey must find the object reached or changed
}

// DGMayWrite precedes and follows assembly or a raw system call that is given p.
func DGMayWrite(p unsafe.Pointer, size uintptr) {
	gp := getg()
	if p == nil || gp.stack.lo <= uintptr(p) && uintptr(p) < gp.stack.hi {
		return
	}

	gp.dgArguments.push(uintptr(p), size)
	if dgCards[DGCard(p)] != dgPrivate && DGIsShared(p) {
		DGMarkSeen()
		dgWrite{uintptr(p), size}.heat()
	}
	KeepAlive(p) // a survey must find the object reached or changed
}

// dgMayWriteThrough is DGMayWrite for a value and for the objects that it points to.
func dgMayWriteThrough(p unsafe.Pointer, t *_type) {
	if p == nil {
		return
	}
	DGMayWrite(p, t.Size_)

	pointers := bitvector{bytedata: getGCMask(t)}
	for i := range t.PtrBytes / 8 {
		if pointers.ptrbit(i) != 0 {
			DGMayWrite(*(*unsafe.Pointer)(add(p, 8*i)), DGWholeObject)
		}
	}
}

// DGBeforeSyscall announces an argument of a system call, which need not be an address. The stack
// must not move, because other arguments may point into it.
//
//go:nosplit
func DGBeforeSyscall(argument, size uintptr) {
	getg().dgArguments.push(argument, size)
	if dgCards[uint32(argument)>>dgCardShift] != dgPrivate {
		systemstack(func() {
			if dgIsSharedAddress(argument) {
				dgWrite{argument, size}.heat()
			}
		})
	}
}

// DGAfterSyscall ends the last n calls of DGBeforeSyscall.
func DGAfterSyscall(n int) {
	a := &getg().dgArguments
	for range n {
		a.next--
		write := &a.ring[a.next%dgMostArguments]
		if dgCards[dgCardAt(write.start)] != dgPrivate && dgIsSharedAddress(write.start) {
			DGMarkSeen()
			write.heat()
		}
		write.start = 0
	}
}

func dgExtent[T any](p *T) (unsafe.Pointer, uintptr) { return unsafe.Pointer(p), unsafe.Sizeof(*p) }

func dgSliceExtent[T any](s []T) (unsafe.Pointer, uintptr) {
	return unsafe.Pointer(unsafe.SliceData(s)), uintptr(len(s)) * unsafe.Sizeof(s[0])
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

func dg_typedslicecopy(t *_type, to unsafe.Pointer, toLen int, from unsafe.Pointer, fromLen int) int {
	size := t.Size_ * uintptr(min(toLen, fromLen))
	dgBeforeRange(to, size)
	n := typedslicecopy(t, to, toLen, from, fromLen)
	DGAfterRange(to, size)
	return n
}

package runtime

// This file is the write barrier. It does not record what a goroutine writes, only where the upper
// half must look for changes.
//
// Memory is divided into cards. A card that holds shared memory is armed or hot. The first write
// to an armed card makes it hot and lists it; further writes cost no more than those to private
// memory. Every commit compares the hot cards with their twins.
//
// Now and then the hot cards are armed again, with the world stopped. A goroutine may then stand
// between its barrier and its store, so the barrier notes the card in the goroutine, and such
// cards stay hot. A write of more than DGSmallWrite bytes has a second barrier behind it instead.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

const (
	dgCardShift = 9

	// DGCardSize is the number of bytes on a card.
	DGCardSize = 1 << dgCardShift

	// DGCardCount is the number of cards. Addresses that are 4 GiB apart have the same card.
	DGCardCount = 1 << (32 - dgCardShift)

	// DGSmallWrite is the size of the greatest write that marks only the card on which it begins.
	DGSmallWrite = 64
)

// The states of a card.
const (
	dgPrivate = iota
	dgHot
	dgArmed
)

// The levels of a goroutine. A watched one takes the slow path for hot cards too.
const (
	dgWatched   = dgPrivate
	dgUnwatched = dgHot
)

var (
	dgCards [DGCardCount]uint8

	dgHotLock  mutex
	dgHotCards [DGCardCount]uint32
	dgHotCount int

	// dgCooledCards is the result of DGCoolDown, which must not allocate while the world is stopped.
	dgCooledCards [DGCardCount]uint32

	// dgHotObjects holds objects that are hot as a whole, by their first card.
	dgHotObjects [61]uintptr

	// DGReportWrites makes the barrier pass each write to shared memory to the upper half.
	DGReportWrites bool
)

// DGCard returns the card of an address.
//
//go:nosplit
func DGCard(p unsafe.Pointer) uint32 { return uint32(uintptr(p)) >> dgCardShift }

// DGHeat makes a card hot if it is armed.
func DGHeat(card uint32) {
	if dgCards[card] != dgArmed {
		return
	}
	lock(&dgHotLock)
	if dgCards[card] == dgArmed {
		dgHotCards[dgHotCount] = card
		dgHotCount++
		atomic.Store8(&dgCards[card], dgHot)
	}
	unlock(&dgHotLock)
}

// DGArm notes that a card holds shared memory.
func DGArm(card uint32) {
	if dgCards[card] == dgPrivate {
		atomic.Store8(&dgCards[card], dgArmed)
	}
}

// DGDisarm notes that a card holds no shared memory any more. It leaves a hot one as it is.
func DGDisarm(card uint32) {
	lock(&dgHotLock)
	if dgCards[card] == dgArmed {
		dgCards[card] = dgPrivate
	}
	unlock(&dgHotLock)
}

// DGIsHot reports whether a card is hot.
func DGIsHot(card uint32) bool { return atomic.Load8(&dgCards[card]) == dgHot }

// DGHotCards returns the hot cards. The list is valid until DGCoolDown.
func DGHotCards() []uint32 {
	lock(&dgHotLock)
	cards := dgHotCards[:dgHotCount]
	unlock(&dgHotLock)
	return cards
}

// DGCoolDown arms the hot cards and returns them, to be compared one last time. It is a DGFence.
func DGCoolDown() []uint32 {
	world := stopTheWorld(stwUnknown)
	cards := dgCooledCards[:copy(dgCooledCards[:], dgHotCards[:dgHotCount])]
	for _, card := range cards {
		dgCards[card] = dgArmed
	}
	dgHotCount = 0
	clear(dgHotObjects[:])

	forEachGRace(func(gp *g) {
		if !gp.dg.inside && (readgstatus(gp)&^_Gscan != _Gwaiting || gp.waitreason == waitReasonPreempted) {
			DGHeat(gp.dg.card)
		}
	})
	startTheWorld(world)
	return cards
}

// DGCoolDownCost returns the number of goroutines that DGCoolDown looks at.
func DGCoolDownCost() int { return int(atomic.Loaduintptr(&allglen)) }

// DGFence returns once every fast path that had begun has ended. A fast path checks and acts
// without a call between, and the runtime's code is preempted only at calls.
func DGFence() {
	if gomaxprocs > 1 {
		startTheWorld(stopTheWorld(stwUnknown))
	}
}

// dgBeforeStore is the slow path of the barrier that the compiler emits.
func dgBeforeStore(p unsafe.Pointer, size uintptr) {
	gp := getg()
	if gp.dg.level == dgWatched {
		dgWatchWrite(p, size, sys.GetCallerPC())
	}
	gp.dg.card = DGCard(p)
	DGHeat(DGCard(p))
}

// dgBeforeRange precedes a write of any size, which DGAfterRange must follow.
func dgBeforeRange(p unsafe.Pointer, size uintptr) {
	if dgCards[uint32(uintptr(p))>>dgCardShift] != dgPrivate {
		dgWatchWrite(p, size, 0)
	}
}

// DGAfterRange follows a write of any size within one object.
func DGAfterRange(p unsafe.Pointer, size uintptr) {
	// An object that is just being shared gets all its cards hot anyway.
	if dgCards[uint32(uintptr(p))>>dgCardShift] != dgPrivate {
		dgHeatRange(uintptr(p), size)
	}
}

func dgHeatRange(start, size uintptr) {
	for address := start &^ (DGCardSize - 1); address < start+size; address += DGCardSize {
		DGHeat(uint32(address) >> dgCardShift)
	}
}

// DGWholeObject is the size of a write that may be anywhere in its object.
const DGWholeObject = ^uintptr(0)

// DGMayWrite precedes and follows assembly that is given p, and follows such a system call.
func DGMayWrite(p unsafe.Pointer, size uintptr) {
	if !DGIsShared(p) {
		return
	}
	DGMarkSeen()
	if size != DGWholeObject {
		dgHeatRange(uintptr(p), size)
		return
	}

	mp := acquirem()
	if object := DGFind(p); object.Start == nil {
		for ; DGInImage(p) && DGIsShared(p); p = add(p, DGCardSize-uintptr(p)%DGCardSize) {
			DGHeat(DGCard(p))
		}
	} else if known := &dgHotObjects[DGCard(object.Start)%uint32(len(dgHotObjects))]; atomic.Loaduintptr(known) != uintptr(object.Start) {
		dgHeatRange(uintptr(object.Start), object.Size)
		atomic.Storeuintptr(known, uintptr(object.Start))
	}
	releasem(mp)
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

// DGMayHaveWritten is DGMayWrite for an argument of a system call, which need not be an address.
func DGMayHaveWritten(argument, size uintptr) {
	if dgCards[uint32(argument)>>dgCardShift] == dgPrivate {
		return
	}
	mp := acquirem()
	if argument >= firstmoduledata.text && argument < firstmoduledata.end || spanOfHeap(argument) != nil {
		DGMayWrite(add(nil, argument), size)
	}
	releasem(mp)
}

// dgWatchWrite looks at a write to a card with shared memory, if the goroutine is watched. pc is
// that of a single store, or 0.
func dgWatchWrite(p unsafe.Pointer, size, pc uintptr) {
	gp := getg()
	switch task := gp.dg.task; {
	case gp.dg.level != dgWatched || size == 0:
	case DGReportWrites:
		if DGIsShared(p) {
			DGMarkSeen()
			if dgCanBlock() && gp.dg.privateMap == nil {
				DGUpper.Wrote(noescape(p), size, pc)
			}
		}
	case task == nil || task.Seen == nil || DGIsShared(p) || task.watchingIsCostly():
		DGMarkSeen()
	}
}

func dgExtent[T any](p *T) (unsafe.Pointer, uintptr) { return unsafe.Pointer(p), unsafe.Sizeof(*p) }

func dgSliceExtent[T any](s []T) (unsafe.Pointer, uintptr) {
	return unsafe.Pointer(unsafe.SliceData(s)), uintptr(len(s)) * unsafe.Sizeof(s[0])
}

// Compiled code calls the following in place of the functions without the prefix.

func dg_memmove(to, from unsafe.Pointer, size uintptr) {
	dgBeforeRange(to, size)
	memmove(to, from, size)
	DGAfterRange(to, size)
}

func dg_memclrNoHeapPointers(p unsafe.Pointer, size uintptr) {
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

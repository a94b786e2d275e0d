package member

// This file takes back an open step, so that its goroutine can start again elsewhere from its last checkpoint.
//
// No other goroutine has seen the step, and the twins have what it has overwritten. A step cannot be taken back if it has
// changed a map without saving the old entries (undo_maps.go), or if it is in doubt which goroutine has changed a byte.

import (
	"internal/distgear/image"
	"internal/distgear/masks"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A writtenCard has bytes that a step has written for certain.
type writtenCard struct {
	address uintptr
	bytes   masks.Mask
}

// undoStep takes back the calling goroutine's step with its burst, or reports false and leaves both as they are. The
// family is not seen, and has no other goroutine. After true the goroutine must not go on here.
func undoStep() bool {
	b := currentBurst()
	if !runtime.DGCheckpoints || !runtime.DGStepIsOpen() || b != nil && (!b.isOpen || b.writes.bytes > 0) {
		return false
	}
	changed := (*mapsOfStep)(*runtime.DGMapsOfStep())
	if changed != nil && !changed.canUndo() {
		return false
	}
	written, isCertain := findWritesOfStep()
	if !isCertain {
		return false
	}

	if changed != nil {
		changed.undo()
	}
	if b != nil {
		b.undoAdditions()
	}
	for i := range written {
		eachMarkedRange(written[i].address, &written[i].bytes, (*object).restoreFromTwin)
	}
	runtime.DGTakeStep(func(uintptr, *runtime.DGMask, uintptr) {})
	return true
}

func findWritesOfStep() (written []writtenCard, isCertain bool) {
	isCertain = true
	runtime.DGVisitOwnStep(func(card uintptr, marked runtime.DGMask, origin uintptr) {
		if runtime.DGIsAbsent(card) {
			return
		}

		// Such marks cover more than the step has written.
		if origin != runtime.DGGuarded {
			marked = unmarkedChangesAmong(card, masks.Mask(marked))
			if origin == runtime.DGVague && marked != (runtime.DGMask{}) || runtime.DGOthersHaveMarked(card, &marked, false) {
				isCertain = false
			}
		}
		written = append(written, writtenCard{card, masks.Mask(marked)})
	})

	// This comes last, since a step may begin to sweep at any time.
	for t := running; t != nil; t = t.next {
		isCertain = isCertain && !t.Sweeps()
	}
	return written, isCertain
}

// unmarkedChangesAmong returns those of a card's bytes that are shared, have changed, and have no exact mark.
func unmarkedChangesAmong(card uintptr, bytes masks.Mask) (changed runtime.DGMask) {
	eachMarkedRange(card, &bytes, func(o *object, low, high uintptr) {
		for i, bits := range runtime.DGUnmarked(unsafe.Add(o.address, low), high-low, true) {
			changed[i] |= bits
		}
	})
	return changed
}

// undoAdditions closes the calling goroutine's burst without any effect. Other bursts may be adding to the same words.
func (b *burst) undoAdditions() {
	b.leaveBook()
	for _, u := range b.uses {
		switch t := u.token; {
		case t.inBursts.use != adding:
		case t.sum.Width() == 4:
			atomic.Xadd((*uint32)(t.word), -int32(u.added))
		default:
			atomic.Xadd64((*uint64)(t.word), -int64(u.added))
		}
		u.end()
	}
	b.uses = nil
	runtime.DGSetBurst(nil)
}

// restoreFromTwin gives a range on one card the content that the other processes know.
func (o *object) restoreFromTwin(low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		from, to := max(offset, low), min(offset+size, high)

		// The collector must see a pointer change as a whole.
		if (leaf.kind == kindPointer || leaf.kind == kindWeak || leaf.kind == kindString) && from < offset+wordSize {
			p := unsafe.Add(o.address, offset)
			*(*unsafe.Pointer)(p) = image.Pointer(*(*uint64)(runtime.DGTwin(p)))
			from = offset + wordSize
		}

		for ; from < to; from++ {
			if p := unsafe.Add(o.address, from); !hasOpenAdditionAt(p) {
				*(*byte)(p) = *(*byte)(runtime.DGTwin(p))
			}
		}
	})
}

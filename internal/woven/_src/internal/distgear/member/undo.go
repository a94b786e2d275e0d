package member

// This file takes back an open step, so that its goroutine can start again elsewhere from its last checkpoint.
//
// No other goroutine has seen the step, and the twins have what it has overwritten. A step cannot be taken back if it has
// changed a map without saving the old entries (undo_maps.go), or if it is in doubt which goroutine has changed a byte.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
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

// undoSteps takes back the calling goroutine's step with its burst, and the steps of all its relatives, which are halted.
// The family is not seen. After true none of them must go on here, and after false the caller must finish its step.
func undoSteps(relatives []*task) bool {
	b := currentBurst()
	if !runtime.DGCheckpoints || b != nil && (!b.isOpen || b.writes.bytes > 0) {
		return false
	}

	// Relatives may have taken turns at one map, which has a single log.
	place := (**mapsOfStep)(unsafe.Pointer(runtime.DGMapsOfStep()))
	writers := lite.Filter(relatives, (*task).HasOpenStep)
	for _, t := range writers {
		if theirs := (*mapsOfStep)(*t.MapsOfStep()); theirs != nil {
			theirs.leaveTo(place)
		}
	}
	writers = append(writers, currentTask())

	changed := *place
	if changed != nil && !changed.canUndo() {
		return false
	}
	written, isCertain := findWritesOfSteps(writers)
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
	for _, t := range writers {
		t.DiscardStep()
	}
	return true
}

func findWritesOfSteps(writers []*task) (written []writtenCard, isCertain bool) {
	isCertain = true
	noteMarks := func(card uintptr, marked runtime.DGMask, origin uintptr) {
		if runtime.DGIsAbsent(card) {
			return
		}

		// Such marks cover more than the step has written.
		if origin != runtime.DGGuarded {
			marked = unmarkedChangesAmong(card, masks.Mask(marked))
			if origin == runtime.DGVague && marked != (runtime.DGMask{}) || currentTask().StrangersHaveMarked(card, &marked) {
				isCertain = false
			}
		}
		written = append(written, writtenCard{card, masks.Mask(marked)})
	}
	for _, t := range writers {
		t.VisitStillStep(noteMarks)
	}

	// This comes last, since a step may begin to sweep at any time.
	for t := running; t != nil; t = t.next {
		isCertain = isCertain && !t.Sweeps()
	}
	return written, isCertain
}

// unmarkedChangesAmong returns those of a card's bytes that are shared, have changed, and have no exact mark.
func unmarkedChangesAmong(card uintptr, bytes masks.Mask) (changed runtime.DGMask) {
	eachMarkedRange(card, &bytes, func(o *object, low, high uintptr) {
		for i, bits := range runtime.DGPeekUnmarked(unsafe.Add(o.address, low), high-low, true) {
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

package member

// This file lets several processes add to one atomic word at once, if nothing uses their results.
//
// Such a word is summed. The processes that share its token may then add to it, where they may load
// any other word. Every other atomic operation needs the writer's right, so it follows the commits
// with which the adders have released theirs. That keeps atomics sequentially consistent: additions
// commute, and nothing can tell their order.
//
// An addition changes the process's own copy, so a plain read that is ordered after it sees it. A commit
// carries how much a summed word differs from its twin, whatever has changed it. That is right for a
// plain write too, which in a program without races follows all additions that were made before.
//
// Only the writer changes whether a word is summed, in the commit that releases the token; package
// tenure says when. So all who share a token agree on what it allows. The count of an RWMutex's
// readers needs no such agreement: nothing ever loads it with a shared token, and each process takes
// it for summed before it first adds to it.
//
// A burst adds to its process's copy without a right, and so could not follow a change of the rules. The first one
// therefore makes the sum last.
//
// These invariants hold whenever the lock is free, and token.checkSum tests them:
//
//   - A word is in table.sums exactly if it is summed.
//   - With a shared token, the runtime's fast path adds only to a summed word, and loads only others.

import (
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// widthOfAddition returns the size of the word if the access is an addition without a result, and else 0.
func widthOfAddition(access runtime.DGAccess) uint8 {
	switch access {
	case runtime.DGAddTo32, runtime.DGCountReader:
		return 4
	case runtime.DGAddTo64:
		return 8
	}
	return 0
}

func accessOfAddition(width uint8) runtime.DGAccess {
	if width == 4 {
		return runtime.DGAddTo32
	}
	return runtime.DGAddTo64
}

// acquireFor waits until the process may access the word, and counts the use. It may release the lock.
func (t *token) acquireFor(access runtime.DGAccess) {
	if access == runtime.DGCountReader && !t.isSummed() && t.canBeSummed(4) {
		t.setSummed(4)
	}

	var trail *trail
	if runtime.DGIsCopy && widthOfAddition(access) == 0 {
		needed, _ := t.rightFor(access)
		trail = t.noteNeed(needed, access)
	}

	// The word may begin or cease to be summed during a wait, and the right that comes be of no use.
	for !t.allows(access) {
		t.acquire(t.rightFor(access))
		if !t.allows(access) {
			t.noteUse()
		}
	}

	trail.noteArrival(t)

	if width := widthOfAddition(access); width != 0 {
		t.sum.NoteAddition(width)
	} else {
		t.sum.NoteOther()
	}
	t.noteUse()
}

func (t *token) isSummed() bool { return t.sum.Width() != 0 }

// allows reports whether the right that is held suffices for an access.
func (t *token) allows(access runtime.DGAccess) bool {
	switch {
	case t.held != mayRead:
		return t.held == mayWrite
	case t.isSummed():
		return widthOfAddition(access) == t.sum.Width()
	}
	return access == runtime.DGRead
}

// rightFor returns the arguments of acquire for an access. The needs tell the writer what the word
// is wanted for.
func (t *token) rightFor(access runtime.DGAccess) (right, protocol.Needs) {
	switch access {
	case runtime.DGRead:
		if t.isSummed() {
			return mayWrite, protocol.Loading
		}
		return mayRead, 0
	case runtime.DGAddTo32, runtime.DGAddTo64:
		if t.sum.AsksToShare(widthOfAddition(access)) {
			return mayRead, 0
		}
		return mayWrite, protocol.Adding
	case runtime.DGCountReader:
		if t.isSummed() {
			return mayRead, 0
		}
	case runtime.DGTake:
		return mayWrite, protocol.Unlocked
	}
	return mayWrite, protocol.Always
}

// openFastPath lets the runtime do what the right allows. A writer that has only added may do no more
// than that, or its first other use would go unnoticed.
func (t *token) openFastPath() {
	width := t.sum.Width()
	if t.held == mayWrite {
		width = t.sum.OnlyAdded()
	}

	switch {
	case t.own:
		runtime.DGCacheToken(t.word, true)
	case runtime.DGSteps: // each change ends a step, under the lock
		if width == 0 {
			runtime.DGCacheToken(t.word, false)
		}
	case width != 0:
		runtime.DGCacheAddition(t.word, width)
	default:
		runtime.DGCacheToken(t.word, t.held == mayWrite)
	}
}

// decideOnSum precedes the release of a word's token, and lets its writer change whether it is summed.
func (t *token) decideOnSum() {
	width := t.sum.EndTenure(tenure.Rivals{OnlyAdd: t.recall == protocol.Adding, Load: t.recall&protocol.Loading != 0})
	if t.held != mayWrite || collection.stage == dropping {
		return // during a drop, the hub may have taken the token already
	}

	if width != t.sum.Width() && (width == 0 || t.canBeSummed(width)) {
		t.setSummed(width)
		draft.memory.Fact(t.object.id, t.key().Offset+1, []byte{width}[:min(width, 1)])
	}
}

// makeSumLast precedes an addition that a burst is to have. Outside a burst it may release the lock.
func (t *token) makeSumLast(access runtime.DGAccess) {
	width := widthOfAddition(access)
	if t.sum.IsLasting() || !t.canBeSummed(width) || t.held != mayWrite && currentBurst() != nil {
		return
	}
	if t.acquire(mayWrite, protocol.Adding) {
		t.noteUse()
	}

	fits := !t.isSummed() || t.sum.Width() == width
	if fits && !t.sum.IsLasting() && !t.isInBursts() && !t.isBundled() && collection.stage != dropping {
		t.closeFastPath()
		t.setSummed(width)
		t.sum.Last()
		t.encodeFact()
	}
}

// encodeFact tells the other processes whether the word is summed or bundled. The program reaches the object.
func (t *token) encodeFact() {
	var value protocol.Writer
	if t.isSummed() || t.isBundled() {
		value.Byte(t.sum.Width())
		value.Bool(t.sum.IsLasting())
		value.Byte(t.bundling.number)
		value.Uint(uint64(t.bundling.lockedBy))
	}

	draft.keep(t.object)
	draft.memory.Fact(t.object.id, t.key().Offset+1, value)
	commitWithin(mostWorkAtRisk)
}

// applyFactOfWord reads what encodeFact writes, or only the width. What is missing reads as zeroes.
func (o *object) applyFactOfWord(address uint64, value *protocol.Reader) {
	t := o.tokenAt(address)
	if t == nil {
		return
	}

	if width := value.Byte(); width != 0 || t.isSummed() {
		t.setSummed(width)
	}
	if value.Bool() {
		t.sum.Last()
	}
	t.bundling = bundling{number: value.Byte(), lockedBy: uint32(value.Uint())}
}

// canBeSummed reports whether comparisons can leave the word out. They cannot if package unsafe has
// made it of a part of a number, or of something else. All processes get the same answer.
func (t *token) canBeSummed(width uint8) bool {
	size, low := uintptr(width), uintptr(t.object.offsetOf(t.word))
	if uintptr(t.word)%size != 0 || low+size > t.object.size || !form.CanSum(t.object, low) {
		return false
	}

	var covered uintptr
	t.object.layout.eachLeaf(0, low, low+size, func(leaf *layout, _, n uintptr) {
		if leaf.kind == kindNumbers && leaf.unit <= size {
			covered += n
		}
	})
	return covered == size
}

func cardOf(p unsafe.Pointer) uintptr { return uintptr(p) / runtime.DGCardSize }

// setSummed makes the word summed with a width, or with 0 ordinary, in this process.
func (t *token) setSummed(width uint8) {
	card := cardOf(t.word)
	list := lite.Without(table.sums[card], untrace(t))
	t.sum.Become(width)

	if width != 0 {
		list = append(list, untrace(t))
		for i := len(list) - 1; i > 0 && uintptr(list[i-1].get().word) > uintptr(t.word); i-- {
			list[i-1], list[i] = list[i], list[i-1]
		}
	}
	if len(list) > 0 {
		table.sums[card] = list
	} else {
		delete(table.sums, card)
	}
}

// compareSums encodes the changes in a range on one card, up to the end of its last summed word. It
// returns the offset at which the rest begins.
func (o *object) compareSums(low, high uintptr) (rest uintptr) {
	for _, summed := range table.sums[cardOf(unsafe.Add(o.address, low))] {
		t := summed.get()
		offset := uintptr(o.offsetOf(t.word))
		if t.object != o || offset < low || offset >= high || !form.CanSum(o, offset) {
			continue
		}

		if low < offset {
			o.compareValues(low, offset)
		}
		if !t.hasOpenAdditions() {
			o.encodeDifference(t.word, t.sum.Width())
		}
		low = offset + uintptr(t.sum.Width())
	}
	return low
}

// encodeDifference encodes what this process has added to a summed word or a counter, and updates its twin.
// Goroutines go on adding meanwhile.
func (o *object) encodeDifference(word unsafe.Pointer, width uint8) {
	if twin := runtime.DGTwin(word); width == 4 {
		o.encodeAddition(word, width, uint64(atomic.Load((*uint32)(word))-*(*uint32)(twin)))
	} else {
		o.encodeAddition(word, width, atomic.Load64((*uint64)(word))-*(*uint64)(twin))
	}
}

// encodeAddition encodes a part of what this process has added to such a word, and adds that to its twin.
func (o *object) encodeAddition(word unsafe.Pointer, width uint8, difference uint64) {
	code := protocol.ChangeAdd64
	if width == 4 {
		code, difference = protocol.ChangeAdd32, uint64(uint32(difference))
	}
	if difference == 0 {
		return
	}

	draft.keep(o)
	if twin := runtime.DGTwin(word); width == 4 {
		*(*uint32)(twin) += uint32(difference)
	} else {
		*(*uint64)(twin) += difference
	}

	w := &draft.memory
	w.Record(protocol.RecordMemory, o.id)
	diff.BeginChange(w, code, form.PlaceOf(o, uintptr(o.offsetOf(word))))
	w.Uint(difference)
	w.Byte(protocol.ChangeEnd)
	latestChange.count++ // the card is worth staying hot
}

// applyDifference adds to a word what another process has added, while goroutines here do the same.
func applyDifference(word unsafe.Pointer, code byte, difference uint64) {
	// The twin comes first. A barrier that made it later might copy the word before or after the change.
	if twin := runtime.DGTwin(word); code == protocol.ChangeAdd32 {
		*(*uint32)(twin) += uint32(difference)
		atomic.Xadd((*uint32)(word), int32(difference))
	} else {
		*(*uint64)(twin) += difference
		atomic.Xadd64((*uint64)(word), int64(difference))
	}
}

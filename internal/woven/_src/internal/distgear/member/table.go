package member

// This file finds shared objects: by ID, and by the index in their tags.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// objectTable holds every pointer to shared objects that must not keep them alive: a survey hides it.
type objectTable struct {
	byMaker     [][]uint32 // the index of each object, once; each list is in the order of IDs
	byIndex     []*object  // nil at 0, and at the free indices
	freeIndices []uint32
	bytes       uint64 // of memory objects and variables

	wordTokens map[unsafe.Pointer]*token
	sums       map[uintptr][]*token // of the summed words, by cardOf, in the order of their addresses
	unbuffered []*channel
	residents  *residents                     // during a round that reclaims
	lastWrites map[uintptr]*[wordSize]*access // in the race mode, at home: to each byte, by words

	checkedTokens []*token // in the verify mode: all, of words and of channels
}

var table *objectTable // nil before Join, and within a survey

func newTable() *objectTable {
	return &objectTable{
		byIndex:    []*object{nil},
		wordTokens: map[unsafe.Pointer]*token{},
		sums:       map[uintptr][]*token{},
		lastWrites: map[uintptr]*[wordSize]*access{},
	}
}

func (t *objectTable) count() int { return len(t.byIndex) - 1 - len(t.freeIndices) }

// add enters the latest object of its maker.
func (t *objectTable) add(o *object) (index uint32) {
	if last := len(t.freeIndices) - 1; last >= 0 {
		index, t.freeIndices = t.freeIndices[last], t.freeIndices[:last]
		t.byIndex[index] = o
	} else {
		index = uint32(len(t.byIndex))
		t.byIndex = append(t.byIndex, o)
	}

	maker := protocol.Maker(o.id)
	for len(t.byMaker) <= int(maker) {
		t.byMaker = append(t.byMaker, nil)
	}
	t.byMaker[maker] = append(t.byMaker[maker], index)
	t.bytes += uint64(o.bytesOnCards())
	return index
}

// find returns the object with an ID, or nil if it was freed.
func (t *objectTable) find(id uint64) *object {
	list := t.byMaker[protocol.Maker(id)]
	if len(list) == 0 {
		return nil
	}

	// The first guess is right unless a later object was freed.
	high := len(list) - 1
	low := high - int(min(t.byIndex[list[high]].id-id, uint64(high)))
	for guess := low; low <= high; guess = (low + high) / 2 {
		switch o := t.byIndex[list[guess]]; {
		case o.id == id:
			return o
		case o.id < id:
			low = guess + 1
		default:
			high = guess - 1
		}
	}
	return nil
}

// each visits the objects in the order of their IDs.
func (t *objectTable) each(visit func(*object)) {
	for _, list := range t.byMaker {
		for _, index := range list {
			visit(t.byIndex[index])
		}
	}
}

// free makes objects private that no process reaches. The IDs are ascending.
func (t *objectTable) free(ids []uint64) {
	garbage := t.remove(ids)
	forgetWrites(garbage)
	runFinalizers(garbage)
	for _, o := range garbage {
		o.unshare()
		if !isHome() {
			markFilled(o.address) // at home a hollow object is a page, and stays one
		}
	}

	t.unbuffered = filter(t.unbuffered, func(c *channel) bool { return objectAt(c.address) != nil })
	t.checkedTokens = filter(t.checkedTokens, func(checked *token) bool { return !checked.object.isFreed() })
	for word, freed := range t.wordTokens {
		if !runtime.DGIsShared(word) {
			freed.setSummed(0)
			runtime.DGUncacheToken(word)
			delete(t.wordTokens, word)
		}
	}
}

// remove takes objects out of the table, and returns them. The IDs ascend as the lists do, so one pass
// finds all.
func (t *objectTable) remove(ids []uint64) []*object {
	removed := make([]*object, 0, len(ids))
	for maker, list := range t.byMaker {
		t.byMaker[maker] = filter(list, func(index uint32) bool {
			o := t.byIndex[index]
			if len(ids) == 0 || o.id != ids[0] {
				return true
			}

			t.byIndex[index] = nil
			t.freeIndices = append(t.freeIndices, index)
			t.bytes -= uint64(o.bytesOnCards())
			removed = append(removed, o)
			ids = ids[1:]
			return false
		})
	}
	return removed
}

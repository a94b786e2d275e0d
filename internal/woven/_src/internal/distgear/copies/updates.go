package copies

// This file applies the records of an update that mean something else in the stored form, or that only copies get.
// Package member applies the others.

import (
	"internal/distgear/catalogue"
	"internal/distgear/member"
	"internal/distgear/protocol"
)

// An updateState is what a copy puts off until the update that is arriving has ended. Between two updates its lists
// and maps are empty.
type updateState struct {
	isUnderWay   bool // a frame has come, and the conclusion has not ended
	isConcluding bool // all frames have come

	postponedMaps []*storedMap // those with records that wait: see wide_maps.go

	unfilled []*member.Object // the new ones that may need empty maps

	// zones has the places in objects that have just got a pointer to a zone, whose content may still be to come.
	zones []**Zone

	// wideFacts counts the facts about each wide number that wait for the conclusion. That follows all changes of the
	// update, so any but the last of them would undo a later change.
	wideFacts map[wideFactKey]int
}

type wideFactKey struct{ object, key uint64 }

var arriving = updateState{wideFacts: map[wideFactKey]int{}}

func (*storedForm) ApplyRecords(r *protocol.Reader) {
	arriving.isUnderWay = true
	for len(r.Rest) > 0 {
		isPostponed := widenings.hasMaps && arriving.postpone(r)
		if !isPostponed {
			arriving.apply(r)
		}
	}
}

// apply applies the next record of a frame, or has it put aside for the conclusion.
func (u *updateState) apply(r *protocol.Reader) {
	switch r.Rest[0] {
	case protocol.RecordEntries:
		u.replaceZones() // a key in an interface is an object
		readMapOfRecord(r).apply(r.Bytes(), r.Bytes())
	case protocol.RecordStale:
		readMapOfRecord(r).applyStale(r.Bytes(), r.Uint(), r.Bytes())
	case protocol.RecordClear:
		readMapOfRecord(r).applyClear()
	case protocol.RecordFact:
		ahead := protocol.Reader{Rest: r.Rest[1:]}
		fact := wideFactKey{ahead.Object(), ahead.Uint()}
		if _, isWide := catalogue.PlaceOfWide(fact.key); isWide {
			u.wideFacts[fact]++
		}
		member.ApplyRecord(r)
	default:
		member.ApplyRecord(r)
	}
}

// readMapOfRecord reads the kind and the object of a record about a map.
func readMapOfRecord(r *protocol.Reader) *storedMap {
	r.Byte()
	return mapOf(heldObject(r.Object()))
}

// Conclude applies the postponed entries around the conclusion, whose values may lead to maps too.
func (*storedForm) Conclude(from uint32, r *protocol.Reader) {
	u := &arriving
	u.replaceZones()
	u.fillArrivals()
	u.isConcluding = true
	for _, m := range u.postponedMaps {
		if !m.width.isUndecided {
			m.applyPostponed()
		}
	}

	for len(r.Rest) > 0 {
		u.conclude(from, r)
	}

	// Only fields that this build lacks lead to the other maps.
	for _, m := range u.postponedMaps {
		if !m.isFreed() {
			m.applyPostponed()
		}
	}
	u.postponedMaps, u.isConcluding, u.isUnderWay = nil, false, false
}

// conclude applies the next record of the conclusion.
func (u *updateState) conclude(from uint32, r *protocol.Reader) {
	ahead, isApplied := *r, false
	switch ahead.Byte() {
	case protocol.RecordAnswer:
		ahead.Object()
		queries.applyAnswer(ahead.Uint(), ahead.Bytes())
		isApplied = true
	case protocol.RecordFact:
		isApplied = u.applyFact(heldObject(ahead.Object()), ahead.Uint(), ahead.Bytes())
	}

	if isApplied {
		*r = ahead
	} else {
		member.ConcludeRecord(from, r)
	}
}

// applyFact applies a fact about a wide number. It prepares the object for any other fact, and reports false.
func (u *updateState) applyFact(o *member.Object, key uint64, value []byte) (isApplied bool) {
	m, isMemory := memoryOf(o)
	place, isWide := catalogue.PlaceOfWide(key)
	if !isWide {
		// The fact is about a summed word, which gets a token. The object must not move afterwards.
		if isMemory && m.layout.isUndecided {
			m.decideWidth(nil)
		}
		return false
	}

	fact := wideFactKey{o.ID(), key}
	u.wideFacts[fact]--
	if isLatest := u.wideFacts[fact] == 0; isLatest {
		delete(u.wideFacts, fact)
		if isMemory {
			m.applyWideFact(place, value)
		}
	}
	return true
}

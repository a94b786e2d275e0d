package member

// This file applies what the hub sends of other processes' commits, on the link's goroutine.
//
// An update may take many frames, between which the lock is released. Objects and changes are applied as
// they come: a program without races does not look at them yet. All that could let a goroutine go on is the
// update's conclusion, and waits for the last frame.

import (
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"internal/runtime/maps"
)

// conclusion has the records that wait.
var conclusion protocol.Writer

func applyUpdate(m *protocol.Message) {
	r := &protocol.Reader{Rest: m.Body}
	role.followClock(int64(r.Uint()))
	applied.Reset()
	for len(r.Rest) > 0 {
		if !widenings.hasMaps || !postponeRecord(r) {
			applyRecord(r)
		}
	}
	if r.Failed {
		fail("the hub has sent a malformed update")
	}

	if goesOn := m.Write; !goesOn {
		replaceArrivedZones()
		concludeWithMaps(func() { applyConclusion(m.Process, &protocol.Reader{Rest: conclusion}) })
		conclusion = emptied(conclusion)
	}
}

func applyRecord(r *protocol.Reader) {
	switch record, kind := r.Rest, r.Rest[0]; r.Byte() {
	case protocol.RecordDeclare, protocol.RecordLike, protocol.RecordNext:
		applyDeclaration(r, kind)
	case protocol.RecordContent:
		readObject(r).decodeContent(r)
	case protocol.RecordMemory:
		readObject(r).decode(r, true)
	case protocol.RecordEntries:
		replaceArrivedZones() // a key in an interface is an object
		readObject(r).detail.(*sharedMap).apply(r.Bytes(), r.Bytes())
	case protocol.RecordStale:
		readObject(r).detail.(*sharedMap).applyStale(r.Bytes(), r.Uint(), r.Bytes())
	case protocol.RecordClear:
		if m := readObject(r).detail.(*sharedMap); m.lazy != nil {
			m.lazy.clear()
		} else if m.typ != nil {
			(*maps.Map)(m.address).Clear(m.typ)
			m.zoned = nil
		}
	case protocol.RecordDropped:
		collection.dropped = append(collection.dropped, r.Object())
	case protocol.RecordFreed:
		collection.freed = append(collection.freed, r.Object())
	case protocol.RecordDropEnd:
		lazyGeneration = (lazyGeneration + 1) % protocol.Generations
		fallthrough
	default:
		skipRecordOfConclusion(r, kind)
		conclusion = append(conclusion, record[:len(record)-len(r.Rest)]...)
	}
}

func skipRecordOfConclusion(r *protocol.Reader, kind byte) {
	switch kind {
	case protocol.RecordNote:
		r.Note()
	case protocol.RecordFact, protocol.RecordValues, protocol.RecordAnswer:
		_, _, _ = r.Object(), r.Uint(), r.Bytes()
	case protocol.RecordDropEnd, protocol.RecordFreeEnd:
		r.Bool()
	case protocol.RecordSurvey:
	default:
		r.Rest, r.Failed = nil, true
	}
}

func applyConclusion(from uint32, r *protocol.Reader) {
	outdated := findOutdatedWideFacts(*r)
	for len(r.Rest) > 0 {
		switch r.Byte() {
		case protocol.RecordNote:
			applyNote(from, r.Note().Body)
		case protocol.RecordFact:
			if o, key, value := readObject(r), r.Uint(), r.Bytes(); !outdated[len(r.Rest)] {
				o.applyFact(key, &protocol.Reader{Rest: value})
			}
		case protocol.RecordValues:
			c, _ := readChannel(r), r.Uint()
			c.applyValues(&protocol.Reader{Rest: r.Bytes()})
		case protocol.RecordAnswer:
			r.Object()
			applyQueryAnswer(r.Uint(), r.Bytes())
		case protocol.RecordSurvey:
			go survey()
		case protocol.RecordDropEnd:
			endDrop(r.Bool())
		case protocol.RecordFreeEnd:
			endFreeing(r.Bool())
		}
	}

	// All changes are in place, so goroutines that read without the lock may go on.
	paging.side.markFilled()
	wakeGroupsAndConditions()
}

// factOfWhole is the key of a channel's buffer, of a map's being paged, and of memory's being hollow. Any
// other is a process with waiters at a channel, one more than the address of a summed word, or a catalogue.WideKey.
const factOfWhole = 0

// applyFact applies a fact. A deleted one is empty, and so reads as zeroes.
func (o *object) applyFact(key uint64, value *protocol.Reader) {
	place, isWide := catalogue.PlaceOfWide(key)
	switch c, isChannel := o.detail.(*channel); {
	case o.kind == unknownObject:
	case isWide:
		o.applyWideFact(place, value)
	case isChannel && key == factOfWhole:
		c.applyBuffer(value)
	case isChannel:
		c.applyWaiters(uint32(key), value)
	case o.kind == mapObject:
		applyPaged((*maps.Map)(o.address), value)
	case key == factOfWhole:
		o.applyHollow(value.Bool())
	default:
		o.decideWidthForToken()
		o.applySummed(key-1, value.Byte())
	}
}

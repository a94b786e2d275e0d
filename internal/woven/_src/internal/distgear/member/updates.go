package member

// This file applies what the hub sends of other processes' commits, on the link's goroutine.
//
// An update may take many frames, between which the lock is released. Objects and changes are applied as
// they come: a program without races does not look at them yet. All that could let a goroutine go on is the
// update's conclusion, and waits for the last frame.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/maps"
)

// An updateState is what the process keeps of the update that is arriving. Between two updates it is empty.
type updateState struct {
	conclusion protocol.Writer // the records that wait

	// reader is over the present frame, or the conclusion. As a local variable it would be allocated, since the
	// form gets a pointer to it.
	reader protocol.Reader
}

var arriving updateState

// applyFrame handles an Update.
func (u *updateState) applyFrame(m *protocol.Message) {
	r := &u.reader
	*r = protocol.Reader{Rest: m.Body}
	role.followClock(int64(r.Uint()))
	declarations.applied.Reset()
	form.ApplyRecords(r)
	if r.Failed {
		fail("the hub has sent a malformed update")
	}

	if goesOn := m.Write; !goesOn {
		u.conclude(m.Process, u.conclusion)
		u.conclusion = lite.Emptied(u.conclusion)
	}
	r.Rest = nil // the frame lies in the inbox
}

// conclude applies the records that may let a goroutine go on.
func (u *updateState) conclude(from uint32, records []byte) {
	u.reader = protocol.Reader{Rest: records}
	form.Conclude(from, &u.reader)
	u.reader.Rest = nil // the records of a greeting lie in the inbox

	// All changes are in place, so goroutines that read without the lock may go on.
	Paging.EndUpdate()
	releases.wakeAll()
}

func (nativeForm) ApplyRecords(r *protocol.Reader) {
	for len(r.Rest) > 0 {
		applyRecord(r)
	}
}

func (nativeForm) Conclude(from uint32, r *protocol.Reader) {
	for len(r.Rest) > 0 {
		concludeRecord(from, r)
	}
}

// applyRecord applies the next record of a frame, or puts it aside for the conclusion.
func applyRecord(r *protocol.Reader) {
	record := r.Rest
	kind := r.Byte()
	switch kind {
	case protocol.RecordDeclare, protocol.RecordLike, protocol.RecordNext:
		declarations.apply(r, kind)
	case protocol.RecordContent:
		readObject(r).decodeContent(r)
	case protocol.RecordMemory:
		form.DecodeChanges(r, readObject(r), true)
	case protocol.RecordEntries:
		readObject(r).detail.(*sharedMap).apply(r.Bytes(), r.Bytes())
	case protocol.RecordClear:
		m := readObject(r).detail.(*sharedMap)
		if m.typ != nil {
			(*maps.Map)(m.address).Clear(m.typ)
		}
	case protocol.RecordDropped:
		collection.dropped = append(collection.dropped, r.Object())
	case protocol.RecordFreed:
		collection.freed = append(collection.freed, r.Object())
	case protocol.RecordDropEnd:
		lazyArrays.generation = (lazyArrays.generation + 1) % protocol.Generations
		fallthrough
	default:
		skipRecordOfConclusion(r, kind)
		arriving.conclusion = append(arriving.conclusion, record[:len(record)-len(r.Rest)]...)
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

// concludeRecord applies the next record of a conclusion.
func concludeRecord(from uint32, r *protocol.Reader) {
	switch r.Byte() {
	case protocol.RecordNote:
		applyNote(from, r.Note().Body)
	case protocol.RecordFact:
		readObject(r).applyFact(r.Uint(), &protocol.Reader{Rest: r.Bytes()})
	case protocol.RecordValues:
		c, _ := readChannel(r), r.Uint()
		if values := r.Bytes(); !retirement.hasBegun {
			c.applyValues(&protocol.Reader{Rest: values})
		}
	case protocol.RecordSurvey:
		go surveyor.run()
	case protocol.RecordDropEnd:
		collection.endDrop(r.Bool())
	case protocol.RecordFreeEnd:
		collection.endFreeing(r.Bool())
	}
}

// factOfWhole is the key of a channel's buffer, of a map's being paged, and of memory's being hollow. Any
// other is factOfVersion, a process with waiters at a channel, or one more than the address of a summed or bundled word.
const factOfWhole = 0

// applyFact applies a fact. A deleted one is empty, and so reads as zeroes.
func (o *object) applyFact(key uint64, value *protocol.Reader) {
	switch c, isChannel := o.detail.(*channel); {
	case o.kind == unknownObject:
	case isChannel && retirement.hasBegun: // its values and its waiters are for the other copies
		c.closed = c.closed || key == factOfWhole && value.Bool()
	case isChannel && key == factOfWhole:
		c.applyBuffer(value)
	case isChannel:
		c.applyWaiters(uint32(key), value)
	case o.kind == mapObject && key == factOfVersion:
		o.detail.(*sharedMap).applyVersion(value)
	case o.kind == mapObject:
		applyPaged((*maps.Map)(o.address), value)
	case key == factOfWhole:
		o.applyHollow(value.Bool())
	default:
		o.applyFactOfWord(key-1, value)
	}
}

package heap

// This file applies a commit, record by record. Each record is applied, then its receivers are sent the
// objects that it names, and then the record itself. An object that is sent in the middle of a commit has
// the changes so far, and its new holder gets the rest like any other.

import (
	"bytes"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// commit is the commit or the piece that is being applied.
type commit struct {
	sender uint32 // 0: there is none
	rest   []byte // the records of one message that are still to be applied

	// The sender's next staged piece, and the records that follow the last.
	section int
	piece   uint64
	tail    []byte

	// The record that was applied last, or its answer, unless it has been passed on.
	record    []byte
	receivers []uint32

	borrowed bool // the bytes may be the caller's
}

func (c *commit) detach() {
	if c.borrowed {
		c.rest, c.tail, c.record, c.borrowed = bytes.Clone(c.rest), bytes.Clone(c.tail), bytes.Clone(c.record), false
	}
}

func (p *process) spaceOfPieces(section int) uint64 {
	return spaceOfPieces + uint64(section)<<32 + uint64(p.number)
}

// Piece takes a Piece. The heap must be Free.
func (h *Machine) Piece(from uint32, section uint64, records []byte) {
	switch p := h.live(from); {
	case section >= protocol.Sections:
		h.commit = commit{sender: from, section: protocol.Sections}
		h.fail("process %d sent a piece of the section %d, which does not exist", from, section)
	case section <= protocol.SectionContents:
		h.commit = commit{sender: from, section: protocol.Sections, rest: records, borrowed: true}
		h.beginCheck(p)
	default:
		h.budget -= len(records)
		h.cache.change(pageKey{p.spaceOfPieces(int(section)), p.staged[section]}).data = bytes.Clone(records)
		p.staged[section]++
	}
}

// Commit takes the Body of Changes. The heap must be Free.
func (h *Machine) Commit(from uint32, body []byte) {
	r, p := protocol.Reader{Rest: body}, h.live(from)
	p.clock = max(p.clock, r.Uint())
	h.clock = max(h.clock, p.clock)
	if !h.seeded {
		h.seed, h.seeded = h.clock, true
	}
	h.commit = commit{sender: from, tail: r.Rest, receivers: h.commit.receivers, borrowed: true}
	h.beginCheck(p)
}

func (h *Machine) malformed() { h.fail("process %d sent a malformed commit", h.commit.sender) }

func (h *Machine) advanceCommit() {
	c := &h.commit
	switch {
	case len(c.receivers) > 0:
		for _, number := range c.receivers {
			h.passOn(h.live(number), c.record)
		}
		c.record, c.receivers = nil, c.receivers[:0]
	case len(c.rest) > 0:
		h.applyNextRecord()
	case c.section < protocol.Sections:
		h.takeNextPiece()
	default:
		for _, p := range h.processes {
			if p.open {
				h.finishUpdate(p)
			}
		}
		*c = commit{receivers: c.receivers}
	}
}

func (h *Machine) takeNextPiece() {
	c := &h.commit
	p := h.live(c.sender)
	for ; c.section < protocol.Sections; c.section++ {
		if c.piece < p.staged[c.section] {
			key := pageKey{p.spaceOfPieces(c.section), c.piece}
			c.rest = h.cache.read(key)
			h.cache.remove(key)
			c.piece++
			return
		}
		c.piece, p.staged[c.section] = 0, 0
	}
	c.rest, c.tail = c.tail, nil
}

func (h *Machine) applyNextRecord() {
	c := &h.commit
	r, p := protocol.Reader{Rest: c.rest}, h.live(c.sender)
	h.names = h.names[:0]

	switch kind := r.Byte(); kind {
	case protocol.RecordDeclare:
		h.readDeclarations(&r, !h.ofCopies)
	case protocol.RecordNote:
		h.addressNote(&r)
	case protocol.RecordCarry:
		goroutine := r.Uint()
		h.Forget(goroutine) // what only its last checkpoint has named becomes garbage
		h.carried[goroutine] = appendObjects(nil, r.Bytes())
	case protocol.RecordLazy:
		p.lazyFrom = r.Uint()
		r.Failed = r.Failed || p.lazyFrom <= protocol.BlockSize
	case protocol.RecordSurvey, protocol.RecordUnreached, protocol.RecordKept, protocol.RecordDrop:
		h.applySurvey(p, kind, &r)
	case protocol.RecordRoot:
		h.applyRoot(r.Root())
	case protocol.RecordHold:
		h.give(p, r.Object())
	case protocol.RecordFact:
		h.applyFact(r.Object(), r.Uint(), r.Bytes())
	default:
		h.applyToObject(p, kind, &r)
	}
	if r.Failed {
		h.malformed()
		c.rest, c.receivers = nil, c.receivers[:0]
		return
	}

	size := len(c.rest) - len(r.Rest)
	if len(c.receivers) > 0 && c.record == nil {
		c.record = c.rest[:size]
	}
	c.rest = r.Rest
	h.budget -= size + costOfObject
	for _, number := range c.receivers {
		h.giveAll(h.live(number), h.names)
	}
}

// readDeclarations reads all declarations of a message, which stand together and refer to each other.
func (h *Machine) readDeclarations(r *protocol.Reader, applies bool) {
	var declarations protocol.Declarations
	var shapes [protocol.ShapeSlots]*shape
	for kind := protocol.RecordDeclare; ; kind = r.Byte() {
		id, slot, encoded := declarations.Read(r, kind)
		if r.Failed {
			return
		}
		if applies {
			if encoded != nil {
				shapes[slot] = h.internShape(encoded)
			}
			h.declare(id, shapes[slot])
			h.noteDeclared(id)
		}

		if len(r.Rest) == 0 || r.Rest[0] < protocol.RecordDeclare || r.Rest[0] > protocol.RecordNext {
			return
		}
	}
}

// applyToObject applies a record about the content of an object, and chooses its receivers.
func (h *Machine) applyToObject(p *process, kind byte, r *protocol.Reader) {
	id := r.Object()
	o := h.find(id)

	// A copy has held the object at the check. A drop in the same commit must not tear that.
	if o == nil || !h.ofCopies && !o.holders.has(p.number) {
		h.fail("process %d changed the object %#x, which it does not hold", p.number, id)
		return
	}

	if kind != protocol.RecordQuery && kind != protocol.RecordTake {
		h.preserve(id, o)
	}
	switch isMap, isChannel := o.class == protocol.Map, o.class == protocol.Channel; {
	case (kind == protocol.RecordContent || kind == protocol.RecordMemory) && o.isMemory():
		chunk := h.applyMemory(id, o, r, kind == protocol.RecordContent)
		for i := range o.holders.count() {
			if holder := o.holders.at(i).process; o.hasChunk(holder, chunk) {
				h.addReceiver(holder)
			}
		}
	case kind == protocol.RecordEntries && isMap:
		h.addressEntries(id, o, h.applyEntries(id, o, r))
	case kind == protocol.RecordQuery && isMap:
		h.answerQuery(p, id, o, r)
	case kind == protocol.RecordClear && isMap:
		h.clearMap(id, o)
		h.addHolders(o)
	case kind == protocol.RecordWithdraw && isMap:
		h.clearMap(id, o)
	case kind == protocol.RecordValues && isChannel:
		h.applyValues(id, o, r)
	case kind == protocol.RecordTake && isChannel:
		h.touch(id)
		o.addTaker(p.number)
		wantsValues := r.Bool()
		if wantsValues {
			h.supplyValues(p, id)
		}
	default:
		r.Failed = true
	}
}

func (h *Machine) applyFact(id, key uint64, value []byte) {
	// A process may answer a Recall for an object that it has just let go of.
	o := h.find(id)
	if !h.mayChange(h.commit.sender, o) {
		return
	}

	h.preserve(id, o)
	h.touch(id)
	o.setFact(key, value)
	if o.class == protocol.Channel {
		h.markStale(o, factKey{id, key})
	} else {
		h.addHolders(o)
	}
}

func (h *Machine) addressNote(r *protocol.Reader) {
	note := r.Note()
	h.names = appendObjects(h.names, note.Names)

	switch {
	case note.To != 0:
		h.addReceiver(note.To)
	case note.About != 0:
		if o := h.find(note.About); o != nil {
			h.addHolders(o)
		}
	default:
		for _, p := range h.processes {
			if !p.joining || h.commit.sender != protocol.Home {
				h.addReceiver(p.number)
			}
		}
	}
}

func appendObjects(ids []uint64, encoded []byte) []uint64 {
	for r := (protocol.Reader{Rest: encoded}); len(r.Rest) > 0; {
		ids = append(ids, r.Object())
	}
	return ids
}

func (h *Machine) addHolders(o *object) {
	for i := range o.holders.count() {
		h.addReceiver(o.holders.at(i).process)
	}
}

func (h *Machine) addReceiver(number uint32) {
	if c := &h.commit; number != c.sender && h.follows(number) {
		c.receivers = append(c.receivers, number)
	}
}

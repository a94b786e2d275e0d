package heap

// This file checks the whole commit of a copy before any of it is applied. A run with a home ends at a bad record,
// but a state goes on, and must not keep half a commit. To undo the first half would not do: other copies have it.
//
// The check applies the declarations, so that it finds new objects like all others. If it then refuses the commit,
// nothing leads to them, and they are freed once their maker is lost.

import "github.com/distgear/distgear/internal/woven/protocol"

// mostValues keeps the numbers of a channel's values from overflowing.
const mostValues = 1 << 62

// check is the first pass over the commit, or over a piece that is applied as it comes.
type check struct {
	underWay bool

	// The place of the next record: in a staged piece, or with protocol.Sections in the message itself.
	section, offset int
	piece           uint64

	// What the records so far are going to change, where later ones depend on it.
	surveying bool
	dropping  bool // objects are listed, and RecordDrop must follow
	buffers   map[uint64]bufferRange
}

// A bufferRange has the numbers of the values in a channel: see detail.
type bufferRange struct{ taken, put uint64 }

func (c *check) setBuffer(id uint64, b bufferRange) {
	if c.buffers == nil {
		c.buffers = map[uint64]bufferRange{}
	}
	c.buffers[id] = b
}

type refusal struct {
	sender uint32 // 0: there is none
	reason string
}

// TakeRefusal returns the copy whose commit or piece has had no effect, and why, or 0. It must follow each commit
// and piece of a copy, once the heap is Free. The heap must get nothing more from that copy but its loss.
func (h *Machine) TakeRefusal() (sender uint32, reason string) {
	taken := h.refusal
	h.refusal = refusal{}
	return taken.sender, taken.reason
}

func (h *Machine) refuse(reason string) {
	if h.refusal.sender == 0 {
		h.refusal = refusal{h.commit.sender, reason}
	}
}

func (h *Machine) beginCheck(p *process) {
	if h.ofCopies {
		h.check = check{underWay: true, section: h.commit.section, surveying: p.surveying}
	}
}

// advanceCheck checks one record, or goes on to the next piece, or ends the check.
func (h *Machine) advanceCheck() {
	c, p := &h.check, h.live(h.commit.sender)
	switch records := h.recordsUnderCheck(p); {
	case c.offset < len(records):
		r := protocol.Reader{Rest: records[c.offset:]}
		h.checkRecord(p, &r)
		if r.Failed {
			h.malformed()
		}
		c.offset = len(records) - len(r.Rest)
		h.budget -= costOfObject
	case c.section < protocol.Sections:
		c.piece, c.offset = c.piece+1, 0
		h.budget -= costOfPage + len(records)
	case c.dropping:
		h.malformed()
	default:
		*c = check{}
	}

	if h.refusal.sender != 0 {
		h.commit, *c = commit{}, check{}
	}
}

func (h *Machine) recordsUnderCheck(p *process) []byte {
	for c := &h.check; c.section < protocol.Sections; c.section, c.piece = c.section+1, 0 {
		if c.piece < p.staged[c.section] {
			return h.cache.read(pageKey{p.spaceOfPieces(c.section), c.piece})
		}
	}
	if h.commit.section == protocol.Sections {
		return h.commit.rest
	}
	return h.commit.tail
}

// checkRecord fails for every record for which applyNextRecord would.
func (h *Machine) checkRecord(p *process, r *protocol.Reader) {
	h.names = h.names[:0]
	switch kind := r.Byte(); kind {
	case protocol.RecordDeclare:
		p.hasHeld = true
		h.readDeclarations(r, true)
	case protocol.RecordNote:
		h.names = appendObjects(h.names, r.Note().Names)
	case protocol.RecordLazy:
		require(r, r.Uint() > protocol.BlockSize)
	case protocol.RecordSurvey, protocol.RecordUnreached, protocol.RecordKept, protocol.RecordDrop:
		h.check.followSurvey(kind, r)
	case protocol.RecordRoot:
		id := r.Root().Object
		require(r, h.mayChange(p.number, h.find(id)))
		h.names = append(h.names, id)
	case protocol.RecordHold:
		h.names = append(h.names, r.Object())
	case protocol.RecordFact:
		_, _, _ = r.Object(), r.Uint(), r.Bytes()
	default:
		h.checkContent(p, kind, r)
	}

	for _, id := range h.names {
		h.checkName(id)
	}
}

func require(r *protocol.Reader, condition bool) { r.Failed = r.Failed || !condition }

// checkName keeps dangling pointers out of the state: each would end every copy that is sent it.
func (h *Machine) checkName(id uint64) {
	switch o, c := h.find(id), &h.collector; {
	case o == nil || c.phase == sweeping && o.mark != c.cycle:
		h.fail("process %d named the object %#x, which does not exist", h.commit.sender, id)
	case c.phase == marking:
		h.shade(id, o)
	}
}

func (c *check) followSurvey(kind byte, r *protocol.Reader) {
	require(r, c.surveying != (kind == protocol.RecordSurvey))
	switch kind {
	case protocol.RecordSurvey:
		c.surveying = true
	case protocol.RecordDrop:
		r.Byte()
		c.surveying, c.dropping = false, false
	default:
		r.Object()
		c.dropping = true
	}
}

// checkContent is the check for applyToObject.
func (h *Machine) checkContent(p *process, kind byte, r *protocol.Reader) {
	id := r.Object()
	o := h.find(id)
	if !h.mayChange(p.number, o) {
		h.fail("process %d changed the object %#x, which it does not hold", p.number, id)
		return
	}

	switch isMap, isChannel := o.class == protocol.Map, o.class == protocol.Channel; {
	case (kind == protocol.RecordContent || kind == protocol.RecordMemory) && o.isMemory():
		_, low, high := h.readChanges(r, o)
		require(r, o.class != protocol.Array || low/protocol.ChunkSize == high/protocol.ChunkSize)
		if kind == protocol.RecordContent && !o.isRaw() && o.class != protocol.Growing {
			require(r, low/protocol.BlockSize == high/protocol.BlockSize)
		}
	case kind == protocol.RecordEntries && isMap:
		r.Bytes()
		require(r, eachEntry(r.Bytes(), h.addNamesOfEntry))
	case kind == protocol.RecordQuery && isMap:
		query, _, keys := r.Byte(), r.Uint(), protocol.Reader{Rest: r.Bytes()}
		for query == protocol.QueryKeys && len(keys.Rest) > 0 {
			keys.Bytes()
		}
		require(r, query <= protocol.QueryDigests && !keys.Failed)
	case kind == protocol.RecordClear && isMap:
	case kind == protocol.RecordValues && isChannel:
		h.checkValues(id, o, r)
	case kind == protocol.RecordTake && isChannel:
		r.Bool()
	default:
		r.Failed = true
	}
}

func (h *Machine) checkValues(id uint64, o *object, r *protocol.Reader) {
	b, changed := h.check.buffers[id]
	if !changed {
		b = bufferRange{o.taken, o.put}
	}

	taken, values := r.Uint(), protocol.Reader{Rest: r.Bytes()}
	require(r, b.taken <= taken && taken < mostValues)
	for b = (bufferRange{taken, max(b.put, taken)}); len(values.Rest) > 0; b.put++ {
		require(r, values.Uint() == b.put)
		h.addNames(values.Bytes())
	}
	require(r, !values.Failed)
	h.check.setBuffer(id, b)
}

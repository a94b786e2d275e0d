package heap

// This file makes the frames for a process.

import (
	"bytes"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// frameSize is the number of bytes from which an update goes on in another frame.
	frameSize = 96 << 10

	// keptBuffer is the size in bytes of the largest buffer that is used again.
	keptBuffer = 4 * frameSize

	// mostWords is the number of records that may wait for a later one to replace them.
	mostWords = 4
)

// An update is what a process gets of one commit or task.
type update struct {
	open         bool            // its last frame is yet to be sent
	records      protocol.Writer // the Body of the next frame; empty between slices
	declarations protocol.Declarations
}

// writerFor returns the place for the next record to a process. finishUpdate must follow in the end.
func (h *Machine) writerFor(p *process) *protocol.Writer {
	if len(p.records) >= frameSize {
		h.sendUpdate(p, true)
	}
	if len(p.records) == 0 {
		p.open, p.clock = true, h.clock
		p.records.Uint(h.clock)
		p.declarations.Reset()
	}

	for _, record := range p.words {
		p.records = append(p.records, record...)
	}
	p.words = p.words[:0]
	h.sendStale(p)
	return &p.records
}

// passOn sends a record of a commit. One that only sets a number waits like a stale fact, since the next is
// likely to replace it: a counter may change with each task of a pool, and all workers hold it.
func (h *Machine) passOn(p *process, record []byte) {
	if place := placeOfWord(record); place != nil && !p.open {
		p.words = slices.DeleteFunc(p.words, func(earlier []byte) bool { return bytes.HasPrefix(earlier, place) })
		h.budget -= costOfObject
		if len(p.words) < mostWords {
			p.words = append(p.words, bytes.Clone(record))
			return
		}
	}

	w := h.writerFor(p)
	*w = append(*w, record...)
}

// placeOfWord returns a record without its value if it sets one word at most, and otherwise nil.
func placeOfWord(record []byte) []byte {
	var c protocol.Change
	r := protocol.Reader{Rest: record}
	if r.Byte() != protocol.RecordMemory {
		return nil
	}
	r.Object()
	hasChange := r.Change(&c)
	if !hasChange || c.Code != protocol.ChangeBytes || len(c.Bytes) > wordSize || len(r.Rest) != 1 {
		return nil
	}
	return record[:len(record)-1-len(c.Bytes)]
}

// isBehind reports whether something waits for the process's next update.
func (p *process) isBehind() bool { return len(p.stale)+len(p.words) > 0 }

// finishUpdate sends a process all that it is to get so far.
func (h *Machine) finishUpdate(p *process) {
	if p.open || p.isBehind() {
		h.writerFor(p)
		h.sendUpdate(p, false)
	}
}

func (h *Machine) sendUpdate(p *process, goesOn bool) {
	m := protocol.Message{Kind: protocol.Update, Process: h.commit.sender, Write: goesOn, Body: p.records}
	h.frame = m.Append(h.frame[:0])
	h.owner.Deliver(p.number, h.frame, !goesOn)

	h.budget -= len(h.frame)
	p.open, p.records = goesOn, p.records[:0]
	if cap(p.records) > keptBuffer {
		p.records, h.frame = nil, nil
	}
	if h.config.Congested != nil && h.config.Congested(p.number) {
		h.stalledBy = p.number
	}
}

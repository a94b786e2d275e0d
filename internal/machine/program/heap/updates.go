package heap

// This file makes the frames for a process.

import "github.com/distgear/distgear/internal/woven/protocol"

const (
	// frameSize is the number of bytes from which an update goes on in another frame.
	frameSize = 96 << 10

	// keptBuffer is the size in bytes of the largest buffer that is used again.
	keptBuffer = 4 * frameSize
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
	h.sendStale(p)
	return &p.records
}

// finishUpdate sends a process all that it is to get so far.
func (h *Machine) finishUpdate(p *process) {
	if p.open || len(p.stale) > 0 {
		h.writerFor(p)
		h.sendUpdate(p, false)
	}
}

func (h *Machine) sendUpdate(p *process, goesOn bool) {
	m := protocol.Message{Kind: protocol.Update, Process: h.commit.sender, Write: goesOn, Body: p.records}
	h.frame = m.Append(h.frame[:0])
	h.owner.Deliver(p.number, h.frame, !goesOn)

	h.budget -= len(h.frame)
	if p.open, p.records = goesOn, p.records[:0]; cap(p.records) > keptBuffer {
		p.records, h.frame = nil, nil
	}
	if h.config.Congested != nil && h.config.Congested(p.number) {
		h.stalledBy = p.number
	}
}

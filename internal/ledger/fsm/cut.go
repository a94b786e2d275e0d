package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// Release holds the frames of one round until the round is stored.
type Release struct {
	send   func(machine.Session, []byte)
	epoch  uint64
	frames []pendingFrame
	over   []machine.Session
	buf    []byte
}

// pendingFrame is a frame of outputs that is not encoded yet.
type pendingFrame struct {
	to      machine.Session
	stamp   uint64
	applied uint64
	outputs chunk
}

// confirmWithin is how long, in ledger ms, the confirmation of operations without outputs may be
// delayed. It is well below the time after which a session resends them. A frame for each round
// would hold up the frames that callers wait for.
const confirmWithin = 50

// emitDeferred adds an output that the session does not wait for. Like a confirmation it leaves with
// the next other output, or after confirmWithin. Only the writer sends, so the state is that of emit.
func (c *call) emitDeferred(to machine.Session, o *proto.Output) {
	ses := c.sessions[to]
	if ses == nil {
		return
	}

	before := ses.out.cur.n
	c.emit(machine.Who{Session: to}, o, "")
	if ses.out.cur.n > before {
		ses.out.cur.deferred++
	}
}

// sendDeferred has the next Cut send a session's deferred outputs.
func (s *State) sendDeferred(to machine.Session) {
	if ses := s.sessions[to]; ses != nil {
		ses.out.cur.deferred = 0
		s.markDirty(ses)
	}
}

// Cut returns the frames for the entries since the last Cut, or nil if there are none.
func (s *State) Cut() *Release {
	s.beginUndoRound()
	s.spent = 0

	late := 0
	for late < len(s.unconfirmed) && (!s.unconfirmed[late].owed || s.unconfirmed[late].queuedAt+confirmWithin <= s.now) {
		late++
	}
	if len(s.dirty) == 0 && len(s.over) == 0 && late == 0 {
		return nil
	}

	r := &Release{send: s.cfg.Send, epoch: s.epoch, over: s.over}
	s.over = nil
	r.frames = make([]pendingFrame, 0, len(s.dirty)+late)

	// Delayed confirmations that are due go out with this round.
	for _, ses := range s.unconfirmed[:late] {
		ses.queuedAt = 0
		if ses.owed {
			ses.confirmNow = true
			s.markDirty(ses)
		}
	}
	s.unconfirmed = slices.Delete(s.unconfirmed, 0, late)

	for i, ses := range s.dirty {
		s.dirty[i] = nil
		ses.dirty = false
		p := pendingFrame{to: ses.id, stamp: ses.stamp, applied: ses.applied}
		var chunks []chunk
		if ses.confirmNow || !ses.out.mayWait() {
			chunks = ses.out.takeUnsent()
		}
		if len(chunks) == 0 && !ses.confirmNow {
			// A session that is still queued keeps its earlier time. With a later one it would hold up
			// the sessions behind it.
			ses.owed = true
			if ses.queuedAt == 0 {
				ses.queuedAt = max(s.now, 1)
				s.unconfirmed = append(s.unconfirmed, ses)
			}
			continue
		}

		ses.owed, ses.confirmNow = false, false
		if len(chunks) == 0 {
			p.outputs.first = ses.out.firstUnsent()
			r.frames = append(r.frames, p)
		}
		for _, p.outputs = range chunks {
			r.frames = append(r.frames, p)
		}
	}
	s.dirty = s.dirty[:0]
	return r
}

// Release publishes the frames.
func (r *Release) Release() {
	for _, p := range r.frames {
		r.buf = proto.AppendFrame(r.buf[:0], &proto.Frame{Type: proto.FrameOutputs, Epoch: r.epoch, Stamp: p.stamp, Applied: p.applied, First: p.outputs.first})
		r.buf = append(r.buf, p.outputs.bytes...)
		r.send(p.to, r.buf)
	}
	for _, id := range r.over {
		r.send(id, proto.AppendFrame(r.buf[:0], &proto.Frame{Type: proto.FrameOver, Epoch: r.epoch}))
	}
}

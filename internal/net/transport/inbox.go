package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// slotState is the state of an inbound slot.
type slotState uint8

const (
	slotEmpty   slotState = iota
	slotRunning           // the command was admitted and has no outcome yet
	slotDone              // rep holds the outcome
	slotExpired           // the outcome has expired
)

// MaxCopiedResult is the size in bytes up to which Reply copies a result into a buffer of the slot.
// Later commands in the slot reuse that buffer.
const MaxCopiedResult = 256

// inSlot holds the latest command of a slot at the destination, and then its outcome.
//
// The bytes of rep.Payload change only after handleMessage has admitted a later generation. So
// handleMessage may read them without the lock when it answers again.
type inSlot struct {
	gen    uint64
	state  slotState
	doneAt int64       // ns since 1970 when it was done
	in     *Inbound    // the running command
	spare  *Inbound    // the previous command, for reuse once it is freed
	rep    wire.Report // while the command runs, only an empty buffer in Payload
}

// inbox is the receiving side for one peer: the slots of its commands, and the count of its sends.
//
// The generation of a slot never decreases, and only a command with a higher generation is run.
// This is what makes commands run at most once.
type inbox struct {
	endpoint *Endpoint
	id       ID
	name     string
	link     *link // carries reports and credits back to the peer

	mu            *sync.Mutex // link.mu, so that Reply stores and sends a report under one lock
	slots         table[inSlot]
	running       int    // commands that were admitted and have not replied
	sendsStarted  uint64 // the highest number of a send that has started
	sendsCredited uint64 // sendsStarted as last sent to the peer
}

// Inbound is a command that has arrived. Its context is allocated separately and never reused: a
// handler may pass it to code that outlives the command.
type Inbound struct {
	*runner.Context
	wire.Command
	OneWay bool

	box     *inbox
	ref     Ref
	free    atomic.Bool
	session uint32 // Endpoint.session at its arrival
}

// PredatesSession reports whether the command had arrived before the latest call of Endpoint.BeginSession.
func (in *Inbound) PredatesSession() bool { return in.session != in.box.endpoint.session.Load() }

// From returns the ID of the endpoint that sent the command.
func (in *Inbound) From() ID { return in.box.id }

// HubName is the name of the hub's endpoints. No confined node has it.
const HubName = "hub"

// FromConfined reports whether a confined node sent the command.
func (in *Inbound) FromConfined() bool {
	return in.box.name != HubName && broker.IsConfined(uint64(in.box.id))
}

// FromName returns the name of the endpoint that sent the command.
func (in *Inbound) FromName() string { return in.box.name }

// Run implements runner.Task.
func (in *Inbound) Run() {
	if in.OneWay {
		in.box.creditSend(in.ref.gen)
	}
	in.box.endpoint.cfg.Serve(in)
}

// CommandContext implements runner.Command.
func (in *Inbound) CommandContext() *runner.Context { return in.Context }

// Reply reports the outcome; it must be called once. A payload of more than MaxCopiedResult bytes
// belongs to the endpoint from then on.
func (in *Inbound) Reply(r wire.Report) {
	if in.OneWay {
		return
	}

	b := in.box
	if n := reportSize(&r); n > maxBatch { // small reports skip the lock in MaxPayload
		if n > b.endpoint.cfg.Conn.MaxPayload()-512 {
			r = wire.Report{Outcome: wire.Dirty, Error: &wire.Error{Message: "the result is larger than a message may be"}}
		}
	}

	b.mu.Lock()
	b.running--
	s := b.slots.at(in.ref.slot)
	if s.gen != in.ref.gen || s.state != slotRunning {
		b.mu.Unlock()
		return // the source gave up waiting long ago and has used the slot again
	}

	buf := s.rep.Payload
	s.state, s.in, s.spare, s.rep, s.doneAt = slotDone, nil, in, r, b.endpoint.now()
	if len(r.Payload) <= MaxCopiedResult {
		s.rep.Payload = append(buf[:0], r.Payload...)
	}
	b.sendReportAndUnlock(in.ref, &r)
}

// Free allows the next command of the slot to reuse in. Afterwards the caller may keep using only
// the context. Calling Free is optional.
func (in *Inbound) Free() {
	in.Context, in.Command, in.box = nil, wire.Command{}, nil // for the garbage collector
	in.free.Store(true)
}

func (b *inbox) sendReport(ref Ref, r *wire.Report) {
	b.mu.Lock()
	b.sendReportAndUnlock(ref, r)
}

// sendReportAndUnlock buffers a report for the peer. It is called with mu held, and unlocks it.
func (b *inbox) sendReportAndUnlock(ref Ref, r *wire.Report) {
	l := b.link
	size := reportSize(r)
	l.reserveLocked(size)
	n := len(l.buf)
	l.buf = wire.AppendReport(l.buf, ref.slot, ref.gen, r)
	l.bytes += len(l.buf) - n // may exceed maxBuffered: the source's slots bound the reports
	l.sendAndUnlock(b.running == 0)
}

// reportSize estimates the encoded size of a report generously, in bytes.
func reportSize(r *wire.Report) int {
	n := 64 + len(r.Payload)
	if r.Error != nil {
		n += 64 + len(r.Error.Message) + len(r.Error.Stack)
		for _, s := range r.Error.Chain {
			n += 8 + len(s)
		}
	}
	return n
}

// admitLocked registers a new command in its slot and queues it to run. For a duplicate of a
// finished command it returns the stored report and true. It ignores other duplicates.
func (b *inbox) admitLocked(rs *receiveState, f *wire.Frame) (rep wire.Report, answer bool) {
	s := b.slot(f.Slot)
	if s == nil || f.Gen < s.gen {
		return rep, false
	}
	if f.Gen == s.gen {
		return s.rep, s.state == slotDone
	}

	in := s.spare
	if in == nil || !in.free.Load() {
		in = rs.newInbound()
	}
	rs.queueCommand(in, b, f)
	b.running++

	buf := s.rep.Payload[:0]
	if cap(buf) > MaxCopiedResult {
		buf = nil
	}
	*s = inSlot{gen: f.Gen, state: slotRunning, in: in, rep: wire.Report{Payload: buf}}
	return rep, false
}

// slot returns slot i, growing the table as needed, or nil if i is not below Slots.
func (b *inbox) slot(i uint32) *inSlot {
	if i >= Slots {
		return nil
	}
	for i >= b.slots.length {
		b.slots.add()
	}
	return b.slots.at(i)
}

// handleAsk answers a request for a command's outcome. It sends nothing while the command runs, and
// unknown if the outcome has expired. A command that has not arrived is reported as never ran, and
// is refused from then on.
func (b *inbox) handleAsk(f *wire.Frame) {
	b.mu.Lock()
	s := b.slot(f.Slot)
	if s == nil || f.Gen < s.gen || f.Gen == s.gen && s.state == slotRunning {
		b.mu.Unlock()
		return
	}

	if f.Gen > s.gen {
		b.refuseLocked(s, f.Gen)
	}
	rep := s.rep
	if s.state == slotExpired {
		rep = wire.Report{}
	}
	b.mu.Unlock()

	b.sendReport(Ref{f.Slot, f.Gen}, &rep)
}

// refuseLocked records that a command never ran, so that it cannot run if it still arrives.
func (b *inbox) refuseLocked(s *inSlot, gen uint64) {
	*s = inSlot{gen: gen, state: slotDone, doneAt: b.endpoint.now(), rep: wire.Report{
		Outcome: wire.NeverRan, Error: &wire.Error{Message: notArrived}}}
}

// handleCancel cancels the context of a running command, or refuses one that has not arrived.
func (b *inbox) handleCancel(f *wire.Frame) {
	b.mu.Lock()
	s := b.slot(f.Slot)
	if s == nil || f.Gen < s.gen {
		b.mu.Unlock()
		return
	}

	if f.Gen > s.gen { // the command was lost on the way
		b.refuseLocked(s, f.Gen)
		rep := s.rep
		b.mu.Unlock()
		b.sendReport(Ref{f.Slot, f.Gen}, &rep)
		return
	}

	var ctx *runner.Context // not s.in, which may be reused once mu is unlocked
	if s.in != nil {
		ctx = s.in.Context
	}
	b.mu.Unlock()
	if ctx != nil {
		ctx.Cancel(context.Canceled)
	}
}

// cancelRunning cancels the running commands for which pick returns true.
func (b *inbox) cancelRunning(pick func(*Inbound) bool) {
	b.mu.Lock()
	var ctxs []*runner.Context
	for i := range b.slots.length {
		if s := b.slots.at(i); s.state == slotRunning && pick(s.in) {
			ctxs = append(ctxs, s.in.Context)
		}
	}
	b.mu.Unlock()

	for _, c := range ctxs {
		c.Cancel(context.Canceled)
	}
}

// sweep drops expired outcomes. By then the source has received them or has stopped asking.
func (b *inbox) sweep(now int64) {
	b.mu.Lock()
	for i := range b.slots.length {
		s := b.slots.at(i)
		if s.state != slotDone {
			continue
		}
		age := time.Duration(now - s.doneAt)
		if age > slotRetention || age > resultRetention && len(s.rep.Payload) > 0 {
			s.state, s.spare, s.rep = slotExpired, nil, wire.Report{}
		}
	}
	b.mu.Unlock()
}

// creditSend records that a send has started, and sends the source a credit every quarter window.
func (b *inbox) creditSend(number uint64) {
	b.mu.Lock()
	b.sendsStarted = max(b.sendsStarted, number)
	n := b.sendsStarted
	due := n-b.sendsCredited >= sendWindow/4
	if due {
		b.sendsCredited = n
	}
	b.mu.Unlock()

	if due {
		b.link.sendAlways(16, func(p []byte) []byte { return wire.AppendCredit(p, n) })
	}
}

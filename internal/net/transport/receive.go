package transport

import (
	"bytes"
	"sync"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// receiveState is the memory that handleMessage reuses between messages. Endpoint.recvMu guards
// it, since messages come from subscriptions and from direct connections.
type receiveState struct {
	kinds      map[string]string // interned kinds
	lastKind   string            // the kind that was interned last
	contexts   []runner.Context  // the unused rest of a slab
	inbounds   []Inbound         // the unused rest of a slab
	toRun      []runner.Task     // commands to start at the end of the message
	deliveries []delivery        // reports to deliver once the lock is released
}

// delivery is a report together with its receiver.
type delivery struct {
	to  Receiver
	rep wire.Report
}

const (
	// slabSize is how many inbound commands or contexts are allocated at once. A slab is collected when
	// none of its elements is referenced.
	slabSize = 16

	// framesPerLock is how many frames are handled before the link's lock is released for senders.
	framesPerLock = 32
)

// intern turns the bytes of a kind into a string without allocating one for
// each command.
func (rs *receiveState) intern(kind []byte) string {
	if rs.lastKind == string(kind) {
		return rs.lastKind
	}

	s, ok := rs.kinds[string(kind)]
	if !ok {
		s = string(kind)
		if len(rs.kinds) < 1024 { // bounded, in case a source invents kinds
			if rs.kinds == nil {
				rs.kinds = map[string]string{}
			}
			rs.kinds[s] = s
		}
	}
	rs.lastKind = s
	return s
}

// newInbound returns an unused Inbound from the slab.
func (rs *receiveState) newInbound() *Inbound {
	if len(rs.inbounds) == 0 {
		rs.inbounds = make([]Inbound, slabSize)
	}
	in := &rs.inbounds[0]
	rs.inbounds = rs.inbounds[1:]
	return in
}

// queueCommand fills in from a frame, gives it a new context, and queues it to run.
func (rs *receiveState) queueCommand(in *Inbound, b *inbox, f *wire.Frame) {
	if len(rs.contexts) == 0 {
		rs.contexts = make([]runner.Context, slabSize)
	}
	in.Context, in.box, in.ref = &rs.contexts[0], b, Ref{f.Slot, f.Gen}
	rs.contexts = rs.contexts[1:]
	in.free.Store(false)
	in.session = b.endpoint.session.Load()

	in.Kind, in.Flags, in.Attempt = rs.intern(f.Kind), f.Flags, f.Attempt
	in.Start, in.Command.Run, in.Input, in.Key = f.Start, f.Run, f.Input, ""
	in.Owner, in.Trace, in.Resumed = f.Owner, "", ""
	in.Ticket = wire.Ticket(f.Ticket)
	if len(f.Resumed) > 0 {
		in.Resumed = string(f.Resumed)
	}
	if len(f.Trace) > 0 {
		in.Trace = string(f.Trace)
	}
	if len(f.Key) > 0 {
		in.Key = string(f.Key)
	}
	rs.toRun = append(rs.toRun, in)
}

// deliverReports passes the collected reports to their receivers. No lock may be held.
func (rs *receiveState) deliverReports() {
	for i := range rs.deliveries {
		d := &rs.deliveries[i]
		d.to.Report(d.rep)
	}
	clear(rs.deliveries)
	rs.deliveries = rs.deliveries[:0]
}

// handleMessage handles a message that has come through the server.
func (e *Endpoint) handleMessage(data []byte) { e.handleFrames(data, 0) }

// handleFrames handles the frames of one message, and then starts the commands among them. number
// is that of a message from a direct connection, and otherwise 0.
func (e *Endpoint) handleFrames(data []byte, number uint64) {
	e.Counters.MessagesReceived.Add(1)
	e.Counters.BytesReceived.Add(uint64(len(data)))

	opened, key, err := e.openMessage(data, e.cfg.ID)
	if err != nil {
		e.warnUnopened(data, err)
		return
	}

	r, err := wire.Read(opened)
	if err != nil {
		e.warnMalformed(data)
		return
	}

	e.recvMu.Lock()
	defer e.recvMu.Unlock()
	rs := &e.recv
	src := ID(r.Life)
	l := e.linkTo(src)
	if key != nil { // the replies must be sealed, although this node may not know of the source yet
		l.key.Store(key)
	}
	if number != 0 && !l.acceptNumber(number) {
		return
	}
	var box *inbox

	var held *sync.Mutex // kept across consecutive frames of one type
	var frames int
	var last wire.Type
	release := func() {
		if held != nil {
			held.Unlock()
			held = nil
		}
		rs.deliverReports()
	}

	var f wire.Frame
	for r.Next(&f) {
		if frames++; f.Type != last || frames >= framesPerLock {
			release()
			frames, last = 0, f.Type
		}

		// Frames for the sending side.
		switch f.Type {
		case wire.TReport:
			if held == nil {
				held = &l.mu
				held.Lock()
			}
			if f.Report.Outcome == wire.NeverRan {
				l.flagLostLocked(Ref{f.Slot, f.Gen}, f.Report.Error)
			}
			if to, late := l.releaseLocked(Ref{f.Slot, f.Gen}); to != nil {
				f.Report.Late = late
				l.updateDoubt(f.Report.Outcome, e.now())
				rs.deliveries = append(rs.deliveries, delivery{to, f.Report})
			}
			continue
		case wire.TProgress:
			l.handleProgress(&f)
			continue
		case wire.TCredit:
			l.handleCredit(f.Gen)
			continue
		case wire.THello:
			l.resetCredit()
			l.sweep(e.now(), true)
			continue
		case wire.TOffer:
			l.handleOffer(f.Input)
			continue
		case wire.TSwitch:
			l.handleSwitch(f.Input, r.Name)
			continue
		case wire.TResent:
			if !l.acceptNumber(f.Gen) {
				r = wire.Reader{} // the rest has arrived directly
			}
			continue
		}

		// Frames for the receiving side.
		if box == nil {
			box = e.inboxFor(src, r.Name)
		}
		switch f.Type {
		case wire.TCommand:
			if held == nil {
				held = box.mu
				held.Lock()
			}
			if rep, answer := box.admitLocked(rs, &f); answer {
				release()
				box.sendReport(Ref{f.Slot, f.Gen}, &rep)
			}
		case wire.TSend:
			in := rs.newInbound()
			rs.queueCommand(in, box, &f)
			in.OneWay = true
		case wire.TCancel:
			// A command of this same message is in its slot already, and starts with a cancelled context.
			box.handleCancel(&f)
		case wire.TAsk:
			box.handleAsk(&f)
		}
	}
	release()

	e.cfg.Runner.GoAll(rs.toRun)
	clear(rs.toRun)
	rs.toRun = rs.toRun[:0]

	if r.Err() != nil {
		e.warnMalformed(data)
	}
}

// handlePairMessage handles a message from a confined node, unless it names another sender.
func (e *Endpoint) handlePairMessage(life uint64, name, data []byte) {
	if r, err := wire.Read(data); err == nil && r.Life == life && bytes.Equal(r.Name, name) {
		e.handleMessage(data)
		return
	}
	e.malformedOnce.Do(func() {
		e.cfg.Logger.Warn("dropped a message that is malformed, or speaks for another node (logged once)", "from", string(name))
	})
}

func (e *Endpoint) warnMalformed(data []byte) {
	e.malformedOnce.Do(func() {
		e.cfg.Logger.Warn("dropped a malformed message; another version or another program writes to this subject (logged once)",
			"subject", e.subject(e.cfg.ID), "bytes", len(data))
	})
}

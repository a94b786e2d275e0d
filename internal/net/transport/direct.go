package transport

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// stallSweeps is after how many sweeps without progress a connection with unconfirmed messages is
	// given up. Sweeps are counted and not timed, so that a pause of this process does not count.
	stallSweeps = 5

	// idleSweeps is after how many sweeps without a message a connection is closed: a minute.
	idleSweeps = 240

	// confirmAfter is after how many bytes the reader has messages confirmed, without waiting for a
	// message in the other direction or for the next sweep.
	confirmAfter = 256 << 10
)

var (
	errStalled  = errors.New("the peer confirms nothing")
	errIdle     = errors.New("it was idle")
	errNoMember = errors.New("the hub does not hear from one of the nodes")
	errClosing  = errors.New("it was closed or replaced")
	errImpostor = errors.New("the peer speaks for another node")
)

// directPath is one attempt at a direct connection, and then that connection. A link's messages keep
// their order, and none is lost or doubled, when they change between the server and a directPath:
//
//  1. Each side publishes its buffered messages and then a TSwitch frame. It writes all later messages
//     to the connection. The other side begins to read only when that frame has arrived.
//  2. Messages on the connection are numbered, and kept until the peer confirms them.
//  3. When the connection ends, for whatever reason, each side publishes its unconfirmed messages with
//     their numbers, before any later one. The receiver drops the numbers that it has had.
//
// So closing needs no agreement, and a connection is given up at the first doubt. Relying on the
// slots alone would not do: they recover no sends, and would report lost commands only after asking.
//
// The path's goroutine sets it up and is then its writer. It starts the reader and waits for it.
type directPath struct {
	link     *link
	ctx      context.Context // ends the path
	cancel   context.CancelCauseFunc
	done     chan struct{} // closed when the goroutine has ended
	switched chan struct{} // closed when the peer's TSwitch has arrived
	wake     chan struct{} // buffer of 1: signals to the writer coalesce
	offered  bool          // it began with an offer of this endpoint

	// Guarded by link.mu.
	name       []byte         // the greeting of the offer
	peerHeader []byte         // of the peer's messages, as the server has vouched for it; nil before TSwitch
	stream     *direct.Stream // set once, before the path takes messages
	sweeps     int            // since then
	stalled    int            // sweeps in a row without progress
	idle       int            // sweeps in a row without a message
	confirmed  uint64         // stream.Confirmed at the last sweep
	traffic    uint64         // the sum of both directions' numbers at the last sweep
}

func newDirectPath(l *link) *directPath {
	p := &directPath{link: l, done: make(chan struct{}), switched: make(chan struct{}), wake: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	return p
}

func (p *directPath) close() {
	p.cancel(errClosing)
	<-p.done
}

func (p *directPath) wakeWriter() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (l *link) sendsDirectly() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.direct.sending != nil
}

// serve carries the link's messages over conn until the path ends, and returns the reason.
func (p *directPath) serve(conn net.Conn) error {
	e := p.link.endpoint
	e.Counters.Direct.Add(1)
	defer e.Counters.Direct.Add(-1)

	p.takeOver(conn)
	context.AfterFunc(p.ctx, p.stream.Close)
	var reader sync.WaitGroup
	reader.Go(func() { p.cancel(p.readLoop()) })

	p.writeLoop()
	p.stream.Close()
	p.handBack()
	reader.Wait()
	return context.Cause(p.ctx)
}

// takeOver is step 1.
func (p *directPath) takeOver(conn net.Conn) {
	l := p.link
	l.sendMu.Lock()
	defer l.sendMu.Unlock()

	l.mu.Lock()
	full, last := l.takeLocked()
	l.mu.Unlock()
	l.publishAll(full, last)
	l.publishFrames(wire.AppendSwitch(nil, p.name))

	l.mu.Lock()
	p.stream, l.direct.sending = direct.NewStream(conn, l.direct.sent), p
	l.mu.Unlock()
	p.wakeWriter() // for the frames that have come meanwhile
}

// handBack is step 3.
func (p *directPath) handBack() {
	l := p.link
	l.sendMu.Lock()
	defer l.sendMu.Unlock()

	for number, data := range p.stream.Resend() {
		data, _, _ = l.endpoint.openMessage(data, l.to) // the message is plain, or this endpoint has sealed it
		l.publishFrames(wire.AppendResent(nil, number), data[len(l.endpoint.header):])
	}
	l.direct.sent = p.stream.Sent()

	l.mu.Lock()
	l.direct.sending = nil
	l.mu.Unlock()
	l.endpoint.markDirty(l)
}

func (p *directPath) writeLoop() {
	l := p.link
	buffered := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.bytes
	}

	for {
		select {
		case <-p.wake:
		case <-p.ctx.Done():
			return
		}

		l.endpoint.cfg.Conn.Gather(buffered)
		if p.ctx.Err() != nil { // what was never written is still tracked when it is published
			return
		}
		l.sendMu.Lock()
		l.mu.Lock()
		p.writeAndUnlock()
	}
}

// writeAndUnlock writes the link's buffered messages. It is called with link.sendMu and link.mu held,
// and unlocks both.
func (p *directPath) writeAndUnlock() {
	l := p.link
	defer l.sendMu.Unlock()
	full, last := l.takeLocked()
	l.mu.Unlock()

	// Each write confirms the peer's messages, so a long backlog must not be a single one.
	size := 0
	for _, m := range full {
		p.appendMessage(m.data)
		if size += len(m.data); size >= confirmAfter {
			size = 0
			p.flushStream()
		}
	}
	if len(last.data) > 0 {
		p.appendMessage(last.data)
	}
	p.flushStream()
}

func (p *directPath) flushStream() {
	if err := p.stream.Flush(p.link.direct.received.Load()); err != nil {
		p.cancel(err)
	}
}

func (p *directPath) appendMessage(data []byte) {
	message := p.link.sealMessage(data)
	p.link.endpoint.Counters.countSent(message)
	p.stream.Append(message)
	p.link.recycleBuffer(data)
}

func (p *directPath) readLoop() error {
	select {
	case <-p.switched:
	case <-p.ctx.Done():
		return nil
	}

	e, unconfirmed := p.link.endpoint, 0
	return p.stream.Read(e.cfg.Conn.MaxPayload(), func(number uint64, data []byte) error {
		if !bytes.HasPrefix(data, p.peerHeader) {
			return errImpostor
		}
		e.handleFrames(data, number)

		if unconfirmed += len(data); unconfirmed >= confirmAfter {
			unconfirmed = 0
			p.wakeWriter()
		}
		return nil
	})
}

// handleSwitch lets the reader of the named connection begin.
func (l *link) handleSwitch(connection, peerName []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if p := l.direct.path; p != nil && p.peerHeader == nil && bytes.Equal(p.name, connection) {
		p.peerHeader = wire.AppendHeader(nil, uint64(l.to), string(peerName))
		close(p.switched)
	}
}

// acceptNumber reports whether a numbered message is new, and records it for confirmation. It is
// called with Endpoint.recvMu held until the message is handled, so no later message overtakes it.
func (l *link) acceptNumber(number uint64) bool {
	if number <= l.direct.received.Load() {
		return false
	}
	l.direct.received.Store(number)
	return true
}

// sweepDirect has received messages confirmed, and ends a connection that is stalled, idle or no
// longer allowed.
func (l *link) sweepDirect(newRound bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if newRound {
		l.direct.published = 0
	}
	p := l.direct.sending
	if p == nil {
		return
	}

	received, confirmed := l.direct.received.Load(), p.stream.Confirmed()
	traffic := received + p.stream.Sent()
	p.sweeps, p.stalled, p.idle = p.sweeps+1, p.stalled+1, p.idle+1
	if p.peerHeader != nil && (confirmed != p.confirmed || !p.stream.Unconfirmed()) {
		p.stalled = 0
	}
	if traffic != p.traffic {
		p.idle = 0
	}
	p.confirmed, p.traffic = confirmed, traffic

	switch {
	case !l.mayConnect():
		p.cancel(errNoMember)
	case p.stalled >= stallSweeps:
		p.cancel(errStalled)
	case p.idle >= idleSweeps:
		p.cancel(errIdle)
	case received != p.stream.Reported() || p.idle == stallSweeps: // the second frees a large log
		p.wakeWriter()
	}
}

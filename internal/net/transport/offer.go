package transport

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A link that has much traffic offers its peer a direct connection (docs/adr/direct-connections.md).
// The offer travels through the server. The peer dials. If it cannot, it makes a counter-offer, so
// it is enough that one of the two reaches the other. If offers cross, that of the lower ID counts.

const (
	// directAfter is how many messages a link publishes within 10 s before it makes an offer.
	directAfter = 32

	// maxDirect is how many direct connections an endpoint has at most.
	maxDirect = 256

	// offerTimeout is how long an offer holds.
	offerTimeout = 2 * direct.HandshakeTimeout

	// After a failure a link waits firstRetry before its next offer, and twice as long after each
	// further one, maxDoublings times.
	firstRetry   = time.Second
	maxDoublings = 8
)

var errUnreachable = errors.New("the offer cannot be taken from here")

// directState is what a link knows of direct connections. link.mu guards it, unless a field says
// otherwise.
type directState struct {
	path      *directPath // the latest, which is being set up or in use; nil: none
	sending   *directPath // the one that takes the link's messages; nil: they pass the server
	published int         // messages through the server in this round of sweeps
	failures  int         // in a row
	retryAt   int64       // no offer is made before, in ns since 1970

	// Messages are numbered across all connections of a link.
	sent     uint64        // by earlier connections; link.sendMu guards it
	received atomic.Uint64 // written under Endpoint.recvMu
}

// countPublishedLocked counts messages that pass the server, and makes an offer if they are many.
func (l *link) countPublishedLocked(n int) {
	d := &l.direct
	if d.published += n; d.published >= directAfter && d.path == nil && l.endpoint.now() >= d.retryAt {
		d.published = 0
		l.startPathLocked(nil)
	}
}

// handleOffer takes the peer's offer. It replaces an earlier connection, which the peer has given up.
func (l *link) handleOffer(data []byte) {
	offer, ok := direct.ParseOffer(bytes.Clone(data))
	if !ok {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.direct.path
	if crossed := own != nil && own.offered && own.peerHeader == nil && !offer.Counter; crossed && l.endpoint.cfg.ID < l.to {
		return
	}
	l.startPathLocked(&offer)
}

// startPathLocked begins to connect, by the peer's offer or, if that is nil, by an offer of its own.
func (l *link) startPathLocked(offer *direct.Offer) {
	e := l.endpoint
	if !l.mayConnect() {
		return
	}
	if e.directPaths.Add(1) > maxDirect {
		e.directPaths.Add(-1)
		return
	}

	previous := l.direct.path
	p := newDirectPath(l)
	if p.offered = offer == nil; offer != nil {
		p.name = offer.Greeting
	}
	l.direct.path = p
	e.keepSweeping()

	go func() { // closeDirect waits for the latest path, and each path for the one before
		defer close(p.done)
		defer e.directPaths.Add(-1)
		if previous != nil {
			previous.close()
		}
		p.finish(p.connectAndServe(offer))
	}()
}

func (l *link) mayConnect() bool {
	e := l.endpoint
	return e.cfg.MayConnect != nil && l.to != Hub && !e.closed.Load() && e.cfg.MayConnect(l.to)
}

// connectAndServe returns why there is no connection, or why it has ended.
func (p *directPath) connectAndServe(offer *direct.Offer) error {
	here, ok := p.link.endpoint.cfg.Conn.Position()
	if !ok {
		return errors.New("this node reaches the hub through a tunnel or a proxy")
	}

	var conn net.Conn
	var err error
	if offer != nil {
		conn, err = takeOffer(p.ctx, here, offer)
	}
	if offer == nil || err != nil && !offer.Counter && p.ctx.Err() == nil {
		conn, err = p.makeOffer(here, offer != nil)
	}
	if err != nil {
		return err
	}
	return p.serve(conn)
}

func takeOffer(ctx context.Context, here broker.Position, offer *direct.Offer) (net.Conn, error) {
	if !mayDial(here.Address, offer.Address) || needsTLS(here, offer.Address.Addr()) && len(offer.Certificate) == 0 {
		return nil, errUnreachable
	}
	return direct.Dial(ctx, offer)
}

// needsTLS reports whether a connection to a listener at address must be encrypted. One that may leave
// the machine always is: the way to the hub may be protected by a tunnel that this process cannot see.
func needsTLS(here broker.Position, address netip.Addr) bool {
	return here.Encrypted || !address.IsLoopback()
}

// mayDial reports whether a node at here dials an address. A loopback address is dialled only from
// one, since it would otherwise be that of another machine. Nodes never listen on the other addresses
// that are left out, such as link-local ones and the ports of the system's services.
func mayDial(here netip.Addr, address netip.AddrPort) bool {
	if address.Port() < 1024 {
		return false
	}
	if address.Addr().IsLoopback() {
		return here.IsLoopback() || !here.IsValid()
	}
	return address.Addr().IsGlobalUnicast()
}

// makeOffer sends an offer and waits for the peer to connect. An endpoint that does not know its own
// address sends an offer without one, to which the peer makes a counter-offer.
func (p *directPath) makeOffer(here broker.Position, counter bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(p.ctx, offerTimeout)
	defer cancel()

	if !here.Address.IsValid() {
		if !counter {
			p.sendOffer(&direct.Offer{})
			<-ctx.Done()
		}
		return nil, errUnreachable
	}

	listener, err := direct.Listen(ctx, here.Address, needsTLS(here, here.Address))
	if err != nil {
		return nil, err
	}
	listener.Offer.Counter = counter
	p.sendOffer(&listener.Offer)
	return listener.Accept(ctx)
}

func (p *directPath) sendOffer(offer *direct.Offer) {
	p.link.mu.Lock()
	p.name = offer.Greeting
	p.link.mu.Unlock()

	if p.ctx.Err() == nil {
		p.link.publishFrames(wire.AppendOffer(nil, offer.Bytes()))
	}
}

// publishFrames publishes a message of its own, past the link's buffer.
func (l *link) publishFrames(frames ...[]byte) {
	data := bytes.Join(append([][]byte{l.endpoint.header}, frames...), nil)
	_ = l.endpoint.cfg.Conn.Publish(l.subject, l.sealMessage(data)) // lost like any message while the connection is down
}

// finish records the end of a path, and when the next may begin.
func (p *directPath) finish(reason error) {
	p.cancel(nil)
	l, d := p.link, &p.link.direct
	l.endpoint.cfg.Logger.Debug("no direct connection: messages pass the hub", "peer", l.to.String(), "reason", reason)

	l.mu.Lock()
	defer l.mu.Unlock()
	if d.path == p {
		if p.sweeps >= idleSweeps { // it has worked for long
			d.failures = 0
		}
		d.path, d.retryAt = nil, l.endpoint.now()+int64(firstRetry)<<min(d.failures, maxDoublings)
		d.failures++
	}
}

// closeDirect ends the link's direct connection, and waits until its unconfirmed messages are
// published.
func (l *link) closeDirect() {
	l.mu.Lock()
	p := l.direct.path
	l.mu.Unlock()

	if p != nil {
		p.close()
	}
}

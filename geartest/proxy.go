package geartest

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

// A Proxy forwards TCP connections, typically from a node to the hub, and can block, delay or reset
// them. It is safe for concurrent use.
type Proxy struct {
	// One goroutine accepts. Each connection has one that serves it, and a reader and a writer for
	// each direction. No write starts while cut is set, and Cut interrupts the writes in progress
	// with a deadline in the past. mu is never held during a read or a write.

	target     string
	listener   net.Listener
	ctx        context.Context // cancelled by Close
	stop       context.CancelFunc
	goroutines sync.WaitGroup

	mu         sync.Mutex
	writesDone sync.Cond // broadcast when writing drops to zero
	cut        bool
	healed     chan struct{} // closed when not cut
	delay      time.Duration
	writing    int // writes in progress
	conns      map[*connPair]struct{}
}

// A connPair is one connection through the proxy: from the dialler, and to the target.
type connPair struct{ from, to *net.TCPConn }

func (pair *connPair) each(f func(*net.TCPConn)) {
	for _, c := range []*net.TCPConn{pair.from, pair.to} {
		if c != nil {
			f(c)
		}
	}
}

// NewProxy starts a proxy for target (host:port) on a loopback port. It is closed when the test ends.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("listening for a proxy: %v", err)
	}

	p := &Proxy{target: target, listener: l, healed: make(chan struct{}), conns: map[*connPair]struct{}{}}
	p.writesDone.L = &p.mu
	close(p.healed)
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.goroutines.Go(p.accept)
	t.Cleanup(p.Close)
	return p
}

// Addr returns the address (host:port) to dial instead of the target.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Cut stops all traffic in both directions. Connections stay open, and new ones are accepted but
// not forwarded. Nothing that is sent after Cut returns arrives before [Proxy.Heal]. As in TCP,
// the data is buffered meanwhile, and writes block when the buffers are full.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cut {
		return
	}

	p.cut = true
	p.healed = make(chan struct{})
	for pair := range p.conns { // interrupt writes that a paused reader blocks
		pair.each(func(c *net.TCPConn) { _ = c.SetWriteDeadline(time.Unix(1, 0)) })
	}
	for p.writing > 0 {
		p.writesDone.Wait()
	}
}

// Heal lets traffic pass again after [Proxy.Cut], starting with the buffered data.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.cut {
		return
	}

	p.cut = false
	for pair := range p.conns {
		pair.each(func(c *net.TCPConn) { _ = c.SetWriteDeadline(time.Time{}) })
	}
	close(p.healed)
}

// Delay adds the latency d in each direction to data that the proxy reads from now on. Order and
// throughput are preserved. Zero removes the delay.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Reset breaks the current connections. Both sides see a TCP reset, as when a firewall forgets a
// connection, and data in transit is lost. New connections are still served.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for pair := range p.conns {
		pair.each(resetConn)
	}
}

func resetConn(c *net.TCPConn) {
	_ = c.SetLinger(0)
	c.Close()
}

// Close closes the proxy and its connections, and waits for its goroutines. It may be called more
// than once.
func (p *Proxy) Close() {
	p.stop()
	p.listener.Close()
	p.Reset()
	p.goroutines.Wait()
}

func (p *Proxy) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return // closed
		}
		p.goroutines.Go(func() { p.serve(c.(*net.TCPConn)) })
	}
}

// serve waits until the proxy is not cut, dials the target, and forwards both directions.
func (p *Proxy) serve(from *net.TCPConn) {
	pair := &connPair{from: from}
	if !p.register(pair, nil) {
		return
	}
	defer p.unregister(pair)

	if !p.awaitHealed() {
		return
	}
	to, err := (&net.Dialer{}).DialContext(p.ctx, "tcp", p.target)
	if err != nil {
		resetConn(from)
		return
	}
	if !p.register(pair, to.(*net.TCPConn)) {
		return
	}

	var both sync.WaitGroup
	both.Go(func() { p.forward(pair.from, pair.to) })
	both.Go(func() { p.forward(pair.to, pair.from) })
	both.Wait()
}

// register records a pair, or adds its connection to the target. If the proxy is closed, it resets
// the pair and returns false.
func (p *Proxy) register(pair *connPair, to *net.TCPConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to != nil {
		pair.to = to
	}
	if p.ctx.Err() != nil {
		pair.each(resetConn)
		return false
	}

	if p.cut {
		pair.each(func(c *net.TCPConn) { _ = c.SetWriteDeadline(time.Unix(1, 0)) })
	}
	p.conns[pair] = struct{}{}
	return true
}

func (p *Proxy) unregister(pair *connPair) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, pair)
	pair.each(func(c *net.TCPConn) { c.Close() })
}

// awaitHealed waits until the proxy is not cut. It returns false if the proxy was closed.
func (p *Proxy) awaitHealed() bool {
	p.mu.Lock()
	healed := p.healed
	p.mu.Unlock()
	select {
	case <-healed:
		return true
	case <-p.ctx.Done():
		return false
	}
}

// A chunk is the result of one read, and the time at which to deliver it.
type chunk struct {
	data []byte
	due  time.Time
	end  error // nil if the stream continues, io.EOF for an orderly end
}

// forward copies src to dst until the stream ends. Reading and writing run separately, so that the
// delays of chunks do not add up. At most 64 chunks of 32 KiB wait between them; then the sender
// blocks, as with a full TCP window.
func (p *Proxy) forward(src, dst *net.TCPConn) {
	chunks := make(chan chunk, 64)
	writerDone := make(chan struct{}) // closed when no more chunks are received

	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(chunks)
		for {
			buf := make([]byte, 32<<10)
			n, err := src.Read(buf)
			p.mu.Lock()
			due := time.Now().Add(p.delay)
			p.mu.Unlock()
			select {
			case chunks <- chunk{buf[:n], due, err}:
			case <-writerDone:
				return
			}
			if err != nil {
				return
			}
		}
	})

	for x := range chunks {
		if !p.deliver(dst, x) {
			resetConn(dst)
			resetConn(src)
			break
		}
	}
	close(writerDone)
	reading.Wait()
}

// deliver writes a chunk once it is due and the proxy is not cut. It returns false if either
// connection is broken.
func (p *Proxy) deliver(dst *net.TCPConn, x chunk) bool {
	if wait := time.Until(x.due); wait > 0 {
		late := time.NewTimer(wait)
		defer late.Stop()
		select {
		case <-late.C:
		case <-p.ctx.Done():
			return false
		}
	}

	for len(x.data) > 0 {
		n, err := p.write(dst, x.data)
		x.data = x.data[n:]
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) { // the deadline is how Cut interrupts
			return false
		}
	}

	if x.end == nil {
		return true
	}
	if !p.awaitHealed() { // a cut holds back the end of a stream too
		return false
	}
	return errors.Is(x.end, io.EOF) && dst.CloseWrite() == nil
}

// write waits until the proxy is not cut, and then writes data. Cut may interrupt the write.
func (p *Proxy) write(dst *net.TCPConn, data []byte) (int, error) {
	for {
		if !p.awaitHealed() {
			return 0, net.ErrClosed
		}
		p.mu.Lock()
		if !p.cut {
			break
		}
		p.mu.Unlock()
	}
	p.writing++
	p.mu.Unlock()

	n, err := dst.Write(data)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writing--; p.writing == 0 {
		p.writesDone.Broadcast()
	}
	return n, err
}

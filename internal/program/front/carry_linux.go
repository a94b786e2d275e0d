package front

// This file carries the bytes of a connection, and decides when that ends.

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// A flow waits with a buffer of idleBuffer bytes. While its reads fill that, it borrows one for a whole record of TLS.
	idleBuffer = 1 << 10
	busyBuffer = 16 << 10

	// After a take-over, a connection stays until the former server's last bytes have not come for lastBytes.
	lastBytes = 250 * time.Millisecond

	// A closing front ends a connection that has been quiet for betweenRequests, unless its client waits for an answer.
	betweenRequests = time.Second

	// afterServersEnd is how long a quiet client may keep a connection that the server has closed, as with Linux.
	afterServersEnd = time.Minute
)

// A stream is a connection that can be half closed.
type stream interface {
	net.Conn
	CloseWrite() error
}

// reset closes a connection so that the peer does not take that for the end of the data.
func reset(s stream) {
	var conn net.Conn = s
	if encrypted, ok := s.(*tls.Conn); ok {
		conn = encrypted.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	conn.Close()
}

// A flow is one direction of a connection.
type flow struct {
	began   time.Time
	movedAt atomic.Int64 // since began; the far future while a write is under way
	readAt  atomic.Int64 // since began; an answer may be read before the write of its request has returned
	ended   chan struct{}
	broken  bool // its source has failed; set before ended is closed
}

// A flowBuffer gives a flow the room for its next read.
type flowBuffer struct {
	pool *sync.Pool // of busy buffers
	busy *[busyBuffer]byte
	idle [idleBuffer]byte
}

// after returns the buffer for the read that follows one of so many bytes.
func (b *flowBuffer) after(read int) []byte {
	if read < idleBuffer {
		if b.busy != nil {
			b.pool.Put(b.busy)
			b.busy = nil
		}
		return b.idle[:]
	}

	if b.busy == nil {
		b.busy, _ = b.pool.Get().(*[busyBuffer]byte) // nil from an empty pool
	}
	if b.busy == nil {
		b.busy = new([busyBuffer]byte)
	}
	return b.busy[:]
}

func (w *flow) copy(to, from stream, pool *sync.Pool) {
	defer close(w.ended)
	room := &flowBuffer{pool: pool}
	for buffer := room.after(0); ; {
		n, err := from.Read(buffer)
		if n > 0 {
			w.readAt.Store(int64(time.Since(w.began)))
			w.movedAt.Store(1 << 62)
			_, writeErr := to.Write(buffer[:n])
			if w.movedAt.Store(int64(time.Since(w.began))); writeErr != nil {
				return // the other flow may still have an answer
			}
		}

		if errors.Is(err, io.EOF) {
			_ = to.CloseWrite() // the other flow notices a broken connection
		}
		if err != nil {
			w.broken = !errors.Is(err, io.EOF)
			return
		}
		buffer = room.after(n)
	}
}

func (w *flow) quietFor() time.Duration { return time.Since(w.began) - time.Duration(w.movedAt.Load()) }

// carry copies in both directions, and closes both connections. takenOver, unless nil, is closed when the server has
// lost its role.
func (f *Front) carry(client, server stream, takenOver <-chan struct{}) {
	now := time.Now()
	up, down := &flow{began: now, ended: make(chan struct{})}, &flow{began: now, ended: make(chan struct{})}
	go up.copy(server, client, &f.buffers)
	go down.copy(client, server, &f.buffers)

	if f.awaitEnd(up, down, takenOver) {
		defer context.AfterFunc(f.life, func() { reset(client); reset(server) })() // TLS waits to write its goodbye
		client.Close()
		server.Close()
	} else {
		reset(client)
		reset(server)
	}
	<-up.ended
	<-down.ended
}

// awaitEnd returns when a connection is to be closed, and reports whether the client has all that the server has sent.
func (f *Front) awaitEnd(up, down *flow, takenOver <-chan struct{}) (isWhole bool) {
	// Each of these channels becomes nil once it has been closed.
	upEnded, downEnded, closing := up.ended, down.ended, f.closing
	var takenOverAt time.Time

	for upEnded != nil || downEnded != nil {
		var tick <-chan time.Time
		if closing == nil || !takenOverAt.IsZero() {
			tick = time.After(lastBytes / 5)
		} else if downEnded == nil {
			tick = time.After(afterServersEnd)
		}

		select {
		case <-upEnded:
			if upEnded = nil; up.broken {
				return false
			}
		case <-downEnded:
			if downEnded = nil; down.broken {
				return false
			}
		case <-closing:
			closing = nil
		case <-takenOver:
			takenOver, takenOverAt = nil, time.Now()
		case <-f.life.Done():
			return downEnded == nil
		case <-tick:
		}

		quiet := min(up.quietFor(), down.quietFor())
		switch isTakenOver := !takenOverAt.IsZero(); {
		case downEnded == nil && (quiet > afterServersEnd || closing == nil && quiet > lastBytes):
			return true
		case isTakenOver && min(time.Since(takenOverAt), down.quietFor()) > lastBytes, isTakenOver && time.Since(takenOverAt) > f.config.Grace:
			return downEnded == nil
		case closing == nil && quiet > betweenRequests && up.readAt.Load() <= down.readAt.Load():
			return true
		}
	}
	return true
}

// A pairMaker makes both ends of connections. A socket pair would be cheaper than TCP, but the options that servers set
// on their connections would fail.
type pairMaker struct {
	mu       sync.Mutex
	listener *net.TCPListener // nil before its first use
}

func (p *pairMaker) make(ctx context.Context, isUnix bool) (a, b stream, err error) {
	if isUnix {
		return makeUnixPair()
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		if p.listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
			return nil, nil, err
		}
	}

	dialled, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", p.listener.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	for _ = p.listener.SetDeadline(time.Now().Add(doorPatience)); ; {
		accepted, err := p.listener.AcceptTCP()
		if err != nil {
			dialled.Close()
			return nil, nil, err
		}
		if accepted.RemoteAddr().String() == dialled.LocalAddr().String() {
			return dialled.(stream), accepted, nil
		}
		accepted.Close() // another process has found the port
	}
}

func makeUnixPair() (a, b stream, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}

	first, err := adoptSocket(fds[0])
	if err != nil {
		_ = syscall.Close(fds[1])
		return nil, nil, err
	}
	second, err := adoptSocket(fds[1])
	if err != nil {
		first.Close()
		return nil, nil, err
	}
	return first.(stream), second.(stream), nil
}

func (p *pairMaker) close() {
	if p.listener != nil {
		_ = p.listener.Close()
	}
}

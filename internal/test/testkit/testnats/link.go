package testnats

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// A Link forwards TCP connections to a server. Unlike a geartest.Proxy, which holds data back, a
// Link that is cut closes its connections, so both sides notice at once and data in transit is lost.
type Link struct {
	listener   net.Listener
	target     string
	goroutines sync.WaitGroup
	bytes      atomic.Int64

	mu    sync.Mutex
	conns []net.Conn
	cut   bool
}

// NewLink starts a link to target (host:port) on a port of loopback. It ends with the test.
func NewLink(t testing.TB, target string) *Link {
	t.Helper()
	return NewLinkAt(t, "127.0.0.1:0", target)
}

// NewLinkAt is NewLink on a given address.
func NewLinkAt(t testing.TB, address, target string) *Link {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}

	l := &Link{listener: listener, target: target}
	l.goroutines.Go(func() { l.accept(t.Context()) })
	t.Cleanup(func() {
		_ = listener.Close()
		l.Cut()
		l.goroutines.Wait()
	})
	return l
}

// Addr returns the address (host:port) to dial instead of the target.
func (l *Link) Addr() string { return l.listener.Addr().String() }

// Bytes returns how much has passed so far, in both directions.
func (l *Link) Bytes() int64 { return l.bytes.Load() }

// Cut closes the current connections, and every new one until Heal.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = true
	l.closeAllLocked()
}

// Heal lets new connections pass again.
func (l *Link) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = false
}

func (l *Link) closeAllLocked() {
	for _, c := range l.conns {
		_ = c.Close()
	}
	l.conns = nil
}

func (l *Link) accept(ctx context.Context) {
	for {
		client, err := l.listener.Accept()
		if err != nil {
			return
		}
		server, err := new(net.Dialer).DialContext(ctx, "tcp", l.target)
		if err != nil {
			_ = client.Close()
			continue
		}

		l.mu.Lock()
		if l.conns = append(l.conns, client, server); l.cut {
			l.closeAllLocked()
		}
		l.mu.Unlock()

		l.goroutines.Go(func() { l.forward(client, server) })
		l.goroutines.Go(func() { l.forward(server, client) })
	}
}

// forward copies until either connection is closed, and passes that end on.
func (l *Link) forward(to, from net.Conn) {
	_, _ = io.Copy(to, io.TeeReader(from, (*counter)(l)))
	_ = to.Close()
}

// counter is a Link as a writer that counts.
type counter Link

// Write implements io.Writer.
func (c *counter) Write(b []byte) (int, error) {
	c.bytes.Add(int64(len(b)))
	return len(b), nil
}

package trial

// This file accepts clients, and carries their bytes unchanged.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	// greetingDelay is how long a client may be silent before the front finds out whether the server speaks first.
	greetingDelay = 50 * time.Millisecond

	// linger is how long the front reads on from a client behind its last answer. Closing a socket with unread
	// input resets it, which could take that answer from the client.
	linger = time.Second
)

// A client is a connection that the front has accepted.
type client struct {
	conn   *net.TCPConn
	reader *bufio.Reader
}

// serveDoor accepts clients until the front closes.
func (t *trial) serveDoor(d *door, listener net.Listener) {
	t.clients.Go(func() {
		defer listener.Close()
		defer t.closeWithFront(listener)()
		for {
			conn, err := listener.Accept()
			if err != nil {
				if t.open.Err() == nil {
					t.fail(fmt.Errorf("the front cannot accept: %w", err))
				}
				return
			}

			t.clients.Go(func() {
				defer conn.Close()
				defer t.closeWithFront(conn)()
				t.serveClient(d, client{conn.(*net.TCPConn), bufio.NewReader(conn)})
			})
		}
	})
}

func (t *trial) closeWithFront(c io.Closer) (forget func() bool) {
	return context.AfterFunc(t.open, func() { _ = c.Close() })
}

// serveClient gives each request of HTTP/1 to the next copy, since a client that keeps its connection alive would
// otherwise test one copy alone. From the first bytes that are no such request, the client stays with one copy.
func (t *trial) serveClient(d *door, c client) {
	k, isGreeted := t.awaitFirstBytes(d, c)
	if isGreeted {
		t.count(k, load{connections: 1})
		t.tunnel(c, k, nil)
		return
	}

	for ; ; k = nil {
		if _, err := c.reader.Peek(1); err != nil {
			if k != nil {
				t.release(k)
			}
			return
		}

		// What becomes of a client that does not finish its head is for the server to say.
		_ = c.conn.SetReadDeadline(time.Now().Add(t.Hold))
		head, request := readRequest(c.reader)
		_ = c.conn.SetReadDeadline(time.Time{})

		t.admit(k)
		if k == nil {
			if k = t.connect(d); k == nil {
				reset(c.conn)
				return
			}
		}

		if request == nil {
			t.count(k, load{connections: 1})
			_, _ = k.conn.Write(head) // the tunnel notices a broken link
			t.noteSent(k)
			t.tunnel(c, k, nil)
			return
		}
		d.hasHTTP.Store(true)
		t.count(k, load{requests: 1})
		if !t.exchange(c, k, head, request) {
			return
		}
	}
}

// awaitFirstBytes returns when the client has spoken or gone, or a server has greeted it, as with SMTP. It returns the
// link that it has needed to find that out, or nil.
func (t *trial) awaitFirstBytes(d *door, c client) (k *link, isGreeted bool) {
	_ = c.conn.SetReadDeadline(time.Now().Add(greetingDelay)) // it fails only for a closed connection, as do all below
	_, err := c.reader.Peek(1)
	_ = c.conn.SetReadDeadline(time.Time{})
	if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() || d.hasHTTP.Load() {
		return nil, false
	}

	t.admit(nil)
	if k = t.connect(d); k == nil {
		reset(c.conn)
		return nil, false
	}

	// The side that speaks first ends the wait of the other.
	greeted, server := make(chan bool), k.reader
	go func() {
		_, err := server.Peek(1)
		_ = c.conn.SetReadDeadline(time.Now())
		timeout, ok := errors.AsType[net.Error](err)
		greeted <- !ok || !timeout.Timeout()
	}()
	_, _ = c.reader.Peek(1)
	_ = k.conn.SetReadDeadline(time.Now())
	isGreeted = <-greeted

	_, _ = c.conn.SetReadDeadline(time.Time{}), k.conn.SetReadDeadline(time.Time{})
	return k, isGreeted
}

// tunnel copies in both directions until both have ended, and releases the link. Unless free is nil, it reads from the
// client only once that is closed.
func (t *trial) tunnel(c client, k *link, free <-chan struct{}) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if free != nil {
			<-free
		}
		t.sendSteps(c, k)
	}()

	if _, err := io.Copy(c.conn, k.reader); err != nil {
		reset(c.conn)
		reset(k.conn)
	} else {
		// A server that has closed its side is no reason for a fault to wait, whenever the client may notice.
		t.update(func() { delete(k.life.work, k) })
		_ = c.conn.CloseWrite()
	}
	<-sent
	t.release(k)
}

// sendSteps copies from a client to its link.
func (t *trial) sendSteps(c client, k *link) {
	for buffer := make([]byte, 16<<10); ; {
		n, err := c.reader.Read(buffer)
		if n > 0 {
			t.admit(k)
			if _, err := k.conn.Write(buffer[:n]); err != nil {
				return // the other direction may still have an answer
			}
			t.noteSent(k)
		}

		if errors.Is(err, io.EOF) {
			t.update(func() { k.since = time.Now() }) // the rest is brief, so a fault may wait for it
			_ = k.conn.CloseWrite()
			return
		} else if err != nil {
			reset(k.conn)
			return
		}
	}
}

// reset closes a connection so that the peer does not take that for the end of the data.
func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	conn.Close()
}

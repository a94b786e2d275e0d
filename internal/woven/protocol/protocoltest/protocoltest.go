// Package protocoltest plays the part of a woven process in tests of its hub.
//
//	peer, conn := protocoltest.Pipe(t)
//	h.Attach(conn)
//	peer.Expect(protocol.Welcome)
package protocoltest

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// Peer is the process's end of a link. One goroutine may send while the test's own receives.
type Peer struct {
	Conn   net.Conn
	t      testing.TB
	reader *bufio.Reader
}

// patience is longer than the usual lease in tests, for whose end a peer may have to wait.
const patience = 2 * time.Minute

// New returns the peer on conn, which closes with the test. A read or write fails once no byte has passed for two
// minutes. With DISTGEAR_TIMED=1 the peer has two minutes in all, which finds a slow hub, but only on an idle machine.
func New(t testing.TB, conn net.Conn) *Peer {
	if os.Getenv("DISTGEAR_TIMED") == "1" {
		_ = conn.SetDeadline(time.Now().Add(patience))
	} else {
		conn = patientConn{conn}
	}

	t.Cleanup(func() { _ = conn.Close() })
	return &Peer{Conn: conn, t: t, reader: bufio.NewReader(conn)}
}

// A patientConn limits the time without progress.
type patientConn struct{ net.Conn }

// Read implements net.Conn.
func (c patientConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(patience)) // Read reports a closed connection
	return c.Conn.Read(b)
}

// Write implements net.Conn. One call may carry a whole heap, so it goes on for as long as bytes pass.
func (c patientConn) Write(b []byte) (int, error) {
	for written := 0; ; {
		_ = c.SetWriteDeadline(time.Now().Add(patience)) // Write reports a closed connection
		n, err := c.Conn.Write(b[written:])
		written += n
		if n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
	}
}

// Pipe returns a peer and the hub's end of its link, which has no buffer.
func Pipe(t testing.TB) (*Peer, net.Conn) {
	ours, theirs := net.Pipe()
	return New(t, ours), theirs
}

// Send sends a message.
func (p *Peer) Send(message protocol.Message) {
	if _, err := p.Conn.Write(message.Append(nil)); err != nil {
		p.t.Errorf("sending a message of kind %d: %v", message.Kind, err)
	}
}

// Expect returns the next message, and ends the test unless it has the kind.
func (p *Peer) Expect(kind protocol.Kind) (message protocol.Message) {
	var frame []byte
	header, err := p.reader.Peek(protocol.HeaderSize)
	if err == nil {
		frame = make([]byte, protocol.FrameSize(header))
		_, err = io.ReadFull(p.reader, frame)
	}
	if err != nil || !message.Parse(frame) || message.Kind != kind {
		p.t.Helper()
		p.t.Fatalf("received kind %d (%.200q), error %v; want kind %d", message.Kind, message.Body, err, kind)
	}
	return message
}

// ExpectEOF ends the test unless the link ends without another message.
func (p *Peer) ExpectEOF() {
	p.t.Helper()
	if rest, err := io.ReadAll(p.reader); err != nil || len(rest) > 0 {
		p.t.Fatalf("received %d bytes, error %v; want the end of the link", len(rest), err)
	}
}

// Admit takes a member that has just attached through Welcome and Snapshot. p is home.
func (p *Peer) Admit(member *Peer) {
	p.t.Helper()
	member.Expect(protocol.Welcome)
	p.Send(protocol.Message{Kind: protocol.Greeting, Process: p.Expect(protocol.Joined).Process})
	member.Expect(protocol.Greeting)
}

// Sync waits until the hub has applied what the peer has sent. No other message may be under way.
func (p *Peer) Sync() {
	p.t.Helper()
	p.Send(protocol.Message{Kind: protocol.Sync})
	p.Expect(protocol.Sync)
}

package front

// This file has the connection between two fronts, once it carries a client's bytes.
//
// The dialer sends the client's bytes as they are, and TLS's close_notify for their clean end. Release c4887930 does
// the same in the other direction. If both fronts are newer, the door sends frames: the server's bytes, or an empty
// frame and then one with a note.

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// The first byte of a note. A reader skips notes of other kinds.
const (
	noteEnd       byte = iota + 1 // the server has sent a clean end; only notes follow
	noteKeepAlive                 // a protocol.KeepAlive for the client's socket follows
)

// errCut is not io.ErrUnexpectedEOF, which package tls turns into io.EOF.
var errCut = errors.New("the other front has gone without an end of the data")

// A wire is the socket beneath TLS.
type wire struct{ *socket }

// Read never returns io.EOF. Between two records, package tls would pass that on as if close_notify had come.
func (w wire) Read(buffer []byte) (int, error) {
	n, err := w.stream.Read(buffer)
	return n, neverEOF(err)
}

// SetWriteDeadline does nothing. Package tls gives close_notify five seconds, but it may have to wait for a slow reader.
func (wire) SetWriteDeadline(time.Time) error { return nil }

func neverEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return errCut
	}
	return err
}

func newWire(tcp net.Conn) net.Conn { return wire{newSocket(tcp.(stream))} }

// A link is an encrypted connection between two fronts, without frames.
type link struct {
	*socket

	encrypted *tls.Conn
	isDialled bool
}

// newLink takes the result of a handshake on a wire.
func newLink(conn net.Conn, isDialled bool) *link {
	encrypted := conn.(*tls.Conn)
	return &link{socket: encrypted.NetConn().(wire).socket, encrypted: encrypted, isDialled: isDialled}
}

// Read returns io.EOF only after close_notify.
func (l *link) Read(buffer []byte) (int, error) { return l.encrypted.Read(buffer) }

// Write implements io.Writer.
func (l *link) Write(data []byte) (int, error) { return l.encrypted.Write(data) }

// CloseWrite sends close_notify. The end of TCP is kept to say that the connection is over in both directions.
func (l *link) CloseWrite() error { return l.encrypted.CloseWrite() }

func (l *link) awaitHangUp() { _, _ = io.Copy(io.Discard, l.stream) }

// closeAfterDelivery never lets the dialer be the first to close cleanly, since its port would stay in TIME_WAIT.
func (l *link) closeAfterDelivery(ctx context.Context) {
	switch {
	case !l.isDialled:
		l.socket.closeAfterDelivery(ctx)
	case l.awaitDelivery(ctx):
		l.reset() // the door can still read what its kernel has acknowledged
	default:
		l.closeCleanly()
	}
}

// A frameWriter is the door's end of a link with frames.
type frameWriter struct {
	*link

	buffers   *sync.Pool                         // of records
	keepAlive atomic.Pointer[protocol.KeepAlive] // nil unless one waits to be sent

	// sending keeps notes in order. The door also holds it until it has sent its answer.
	sending sync.Mutex
}

// Write sends each frame as one record of TLS.
func (w *frameWriter) Write(data []byte) (n int, err error) {
	buffer := takeRecord(w.buffers)
	defer w.buffers.Put(buffer)

	for part := range slices.Chunk(data, busyBuffer) {
		if _, err := w.link.Write(appendFrame(buffer[:0], part)); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// CloseWrite sends noteEnd. After close_notify, no further note could be sent.
func (w *frameWriter) CloseWrite() error { return w.writeNote([]byte{noteEnd}) }

func (w *frameWriter) writeNote(note []byte) error {
	_, err := w.link.Write(appendFrame(appendFrame(nil, nil), note))
	return err
}

// sendKeepAlive sends the value that waits.
func (w *frameWriter) sendKeepAlive() {
	w.sending.Lock()
	defer w.sending.Unlock()

	note := protocol.Writer{noteKeepAlive}
	note.KeepAlive(*w.keepAlive.Swap(nil))
	_ = w.writeNote(note) // the flows notice a broken link
}

// A frameReader is the dialer's end of a link with frames.
type frameReader struct {
	*link

	setKeepAlive func(protocol.KeepAlive)
	unread       int // bytes of the present frame
	header       [frameHeader]byte
}

// Read returns io.EOF only for noteEnd.
func (r *frameReader) Read(buffer []byte) (int, error) {
	for r.unread == 0 {
		if _, err := io.ReadFull(r.link, r.header[:]); err != nil {
			return 0, neverEOF(err)
		}
		if r.unread = int(binary.LittleEndian.Uint16(r.header[:])); r.unread > 0 {
			break
		}

		note, err := readFrame(r.link)
		if err != nil {
			return 0, neverEOF(err)
		}
		switch note.Byte() {
		case noteEnd:
			return 0, io.EOF
		case noteKeepAlive:
			r.setKeepAlive(note.KeepAlive())
		}
	}

	n, err := r.link.Read(buffer[:min(len(buffer), r.unread)])
	r.unread -= n
	return n, neverEOF(err)
}

// awaitHangUp still follows the notes.
func (r *frameReader) awaitHangUp() { _, _ = r.Read(make([]byte, 1)) }

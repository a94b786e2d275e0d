package direct

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"net"
	"sync/atomic"
)

const (
	// headerBytes is the size of what precedes each message: its length (4 bytes), its number (8), and
	// the number of the last message that the sender has received (8), all little endian. A header
	// with a length of zero only confirms.
	headerBytes = 20

	readBufferBytes = 16 << 10

	// maxIdleLog is the capacity in bytes up to which an empty log is kept for further messages.
	maxIdleLog = 1 << 20
)

// A Stream carries numbered messages over a connection, and keeps each until the peer confirms it.
//
// One goroutine calls Read. Append, Flush and Resend must not overlap. The other methods may be
// called at any time.
type Stream struct {
	conn net.Conn

	log     []byte // the messages with their headers; it is also the buffer for writing
	kept    int    // where the first message begins that may be unconfirmed
	written int    // where the first message begins that Flush has yet to write

	sent      atomic.Uint64 // the number of the last appended message
	confirmed atomic.Uint64 // the last number that the peer has confirmed
	reported  atomic.Uint64 // the last number that was confirmed to the peer
}

// NewStream returns a stream whose first message has the number sent+1.
func NewStream(conn net.Conn, sent uint64) *Stream {
	s := &Stream{conn: conn}
	s.sent.Store(sent)
	s.confirmed.Store(sent)
	return s
}

// Sent returns the number of the last message that was appended.
func (s *Stream) Sent() uint64 { return s.sent.Load() }

// Confirmed returns the number of the last message that the peer has confirmed.
func (s *Stream) Confirmed() uint64 { return s.confirmed.Load() }

// Unconfirmed reports whether the peer has yet to confirm a message.
func (s *Stream) Unconfirmed() bool { return s.Confirmed() < s.Sent() }

// Reported returns the last number that Flush has confirmed to the peer.
func (s *Stream) Reported() uint64 { return s.reported.Load() }

// Append copies a message, which must not be empty, for the next Flush.
func (s *Stream) Append(message []byte) {
	s.dropConfirmed()
	s.log = append(appendHeader(s.log, len(message), s.sent.Add(1)), message...)
}

func appendHeader(b []byte, length int, number uint64) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(length))
	b = binary.LittleEndian.AppendUint64(b, number)
	return binary.LittleEndian.AppendUint64(b, 0) // Flush fills it in
}

func parseHeader(b []byte) (length int, number, received uint64) {
	return int(binary.LittleEndian.Uint32(b)), binary.LittleEndian.Uint64(b[4:]), binary.LittleEndian.Uint64(b[12:])
}

// dropConfirmed frees the room of confirmed messages. It moves the rest only when that is the
// smaller part, so that each byte is moved once on average.
func (s *Stream) dropConfirmed() {
	for confirmed := s.Confirmed(); s.kept < s.written; {
		length, number, _ := parseHeader(s.log[s.kept:])
		if number > confirmed {
			break
		}
		s.kept += headerBytes + length
	}

	switch {
	case s.kept == len(s.log) && cap(s.log) > maxIdleLog:
		s.log, s.kept, s.written = nil, 0, 0
	case s.kept > len(s.log)/2:
		s.log = s.log[:copy(s.log, s.log[s.kept:])]
		s.kept, s.written = 0, s.written-s.kept
	}
}

// Flush writes the appended messages, and confirms the peer's up to the number received. It blocks
// while the peer does not read.
func (s *Stream) Flush(received uint64) error {
	s.dropConfirmed()
	data := s.log[s.written:]
	if len(data) == 0 {
		if received == s.Reported() {
			return nil
		}
		data = appendHeader(nil, 0, 0)
	}

	binary.LittleEndian.PutUint64(data[12:], received)
	s.reported.Store(received)
	s.written = len(s.log)
	_, err := s.conn.Write(data)
	return err
}

// Read calls handle with each message until the connection ends, handle fails, or a message has more
// than limit bytes. handle owns the message.
func (s *Stream) Read(limit int, handle func(number uint64, message []byte) error) error {
	r := bufio.NewReaderSize(s.conn, readBufferBytes)
	header := make([]byte, headerBytes)
	for {
		if _, err := io.ReadFull(r, header); err != nil {
			return err
		}
		length, number, received := parseHeader(header)
		if length < 0 || length > limit || length > 0 && number == 0 {
			return fmt.Errorf("malformed message: number %d, %d bytes", number, length)
		}
		if received > s.Confirmed() {
			s.confirmed.Store(received)
		}
		if length == 0 {
			continue
		}

		message := make([]byte, length)
		if _, err := io.ReadFull(r, message); err != nil {
			return err
		}
		if err := handle(number, message); err != nil {
			return err
		}
	}
}

// Close ends the connection at once, and with it Read and Flush.
func (s *Stream) Close() {
	conn := s.conn
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn() // TLS would wait to write its goodbye
	}
	conn.Close()
}

// Resend returns the messages that the peer has not confirmed, in order, with their numbers.
func (s *Stream) Resend() iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		s.dropConfirmed()
		for rest := s.log[s.kept:]; len(rest) > 0; {
			length, number, _ := parseHeader(rest)
			if !yield(number, rest[headerBytes:headerBytes+length]) {
				return
			}
			rest = rest[headerBytes+length:]
		}
	}
}

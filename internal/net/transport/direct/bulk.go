package direct

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
)

const (
	bulkBuffer = 128 << 10 // bytes that one system call reads or writes

	// mostTried is the size in bytes of the largest write that TryWrite takes. Its caller may hold a lock.
	mostTried = 32 << 10
)

// A Bulk is an encrypted connection for many bytes. Package tls makes a system call for each record of 16 KiB, and
// returns one record from each Read. A Bulk moves all that it has with one call.
//
// One goroutine may read while another writes. An error of a write closes the connection.
type Bulk struct {
	net.Conn // of TLS

	socket  *bulkSocket
	writing sync.Mutex // held from the encryption of bytes until the socket has them
}

// GreetBulk is Greet for a greeter with encryption. wrap replaces the socket below TLS.
func (g *Greeter) GreetBulk(ctx context.Context, tcp net.Conn, wrap Wrapper) (*Bulk, error) {
	return newBulk(ctx, tcp, wrap, g.greet)
}

// DialBulk is Dial for an offer with encryption. wrap replaces the socket below TLS.
func DialBulk(ctx context.Context, o *Offer, wrap Wrapper) (*Bulk, error) {
	tcp, err := o.dial(ctx)
	if err != nil {
		return nil, err
	}
	return newBulk(ctx, tcp, wrap, o.answerGreeting)
}

// A Wrapper returns a connection to use in place of a socket, and a function that writes what the socket takes without blocking.
type Wrapper func(tcp net.Conn) (conn net.Conn, tryWrite func([]byte) int)

func newBulk(ctx context.Context, tcp net.Conn, wrap Wrapper, half func(net.Conn) (net.Conn, error)) (*Bulk, error) {
	socket := &bulkSocket{tcp: tcp}
	socket.Conn, socket.tryWrite = wrap(tcp)
	socket.in = bufio.NewReaderSize(socket.Conn, bulkBuffer)

	conn, err := shakeHands(ctx, socket, half)
	if err != nil {
		return nil, err
	}
	if _, ok := conn.(*tls.Conn); !ok {
		return nil, errors.Join(errors.New("the offer has no certificate"), tcp.Close())
	}
	socket.collects = true
	return &Bulk{Conn: conn, socket: socket}, nil
}

// Read waits for one record, and returns all that have arrived.
func (b *Bulk) Read(buffer []byte) (n int, err error) {
	n, err = b.Conn.Read(buffer)
	if err != nil {
		return n, err
	}

	b.socket.mustNotWait = true
	for n < len(buffer) && err == nil {
		var more int
		more, err = b.Conn.Read(buffer[n:])
		n += more
	}
	b.socket.mustNotWait = false
	return n, nil // TLS repeats any other error than a timeout at the next call
}

// Write implements io.Writer.
func (b *Bulk) Write(data []byte) (n int, err error) {
	b.writing.Lock()
	defer b.writing.Unlock()

	for part := range slices.Chunk(data, bulkBuffer) {
		if err := b.send(b.encrypt(part)); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// TryWrite takes all of data or nothing, without blocking, and returns the number of bytes.
func (b *Bulk) TryWrite(data []byte) int {
	if len(data) > mostTried || !b.writing.TryLock() {
		return 0
	}

	records := b.encrypt(data)
	if rest := records[b.socket.tryWrite(records):]; len(rest) > 0 {
		// Records cannot be taken back. The goroutine ends with the connection at the latest.
		go func() {
			defer b.writing.Unlock()
			_ = b.send(rest) // the reader notices the closed connection
		}()
	} else {
		b.writing.Unlock()
	}
	return len(data)
}

// encrypt returns the records of data, which are valid until the next call. It closes the connection if TLS has failed.
func (b *Bulk) encrypt(data []byte) []byte {
	if _, err := b.Conn.Write(data); err != nil {
		_ = b.Close()
	}
	return b.socket.takeRecords()
}

func (b *Bulk) send(records []byte) error {
	_, err := b.socket.Conn.Write(records)
	if err != nil {
		_ = b.Close()
	}
	return err
}

// CloseWrite ends this direction, behind all that was written.
func (b *Bulk) CloseWrite() error {
	b.writing.Lock()
	defer b.writing.Unlock()
	return b.socket.tcp.(*net.TCPConn).CloseWrite()
}

// Close ends the connection at once. TLS would wait to write its goodbye.
func (b *Bulk) Close() error { return b.socket.Close() }

// A bulkSocket is what TLS reads from and writes to.
type bulkSocket struct {
	net.Conn

	tcp      net.Conn
	tryWrite func([]byte) int
	collects bool // the handshake is over; constant from then on

	// Only the reader uses these.
	in          *bufio.Reader
	mustNotWait bool

	mu             sync.Mutex // TLS also writes while it reads, as to answer an update of keys
	records, taken []byte
}

// Read implements io.Reader.
func (s *bulkSocket) Read(buffer []byte) (int, error) {
	if s.mustNotWait && s.in.Buffered() == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return s.in.Read(buffer)
}

// Write implements io.Writer.
func (s *bulkSocket) Write(data []byte) (int, error) {
	if !s.collects {
		return s.Conn.Write(data)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = append(s.records, data...)
	return len(data), nil
}

// takeRecords returns what Write has collected, which is valid until the next call.
func (s *bulkSocket) takeRecords() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records, s.taken = s.taken[:0], s.records
	return s.taken
}

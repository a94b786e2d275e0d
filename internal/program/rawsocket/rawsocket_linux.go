package rawsocket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// rawConnOf returns nil for a connection that is no socket.
func rawConnOf(conn net.Conn) syscall.RawConn {
	withFile, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := withFile.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// transfer makes the system call read or write.
func transfer(call, fd uintptr, data []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(data))), uintptr(len(data)))
		if errno != syscall.EINTR {
			return max(int(n), 0), errno
		}
	}
}

// TryWriter returns a function that writes as much as conn takes without blocking, and returns
// the number of bytes. It leaves errors for a blocking write to find. Calls must not overlap.
func TryWriter(conn net.Conn) func([]byte) int {
	if f, ok := conn.(*filtered); ok {
		conn = f.socket
	}
	raw := rawConnOf(conn)
	if raw == nil {
		return writeNothing
	}

	// One closure serves all calls, so that a write allocates nothing.
	var pending []byte
	var written int
	attempt := func(fd uintptr) bool {
		written, _ = transfer(syscall.SYS_WRITE, fd, pending)
		return true
	}
	return func(data []byte) int {
		pending, written = data, 0
		_ = raw.Write(attempt)
		pending = nil
		return written
	}
}

// Wrap returns a connection that behaves like conn, deadlines included.
func Wrap(conn net.Conn) net.Conn {
	raw := rawConnOf(conn)
	if raw == nil {
		return conn
	}

	s := &socket{Conn: conn, raw: raw}
	s.in.attempt, s.out.attempt = s.in.read, s.out.write
	return s
}

// Filter is Wrap for a connection whose input comes from a reader, which in turn reads the socket. A further Wrap does
// not bypass that reader, and TryWriter still finds the socket.
func Filter(socket net.Conn, input io.Reader) net.Conn {
	return &filtered{Conn: Wrap(socket), socket: socket, input: input}
}

type filtered struct {
	net.Conn

	socket net.Conn
	input  io.Reader
}

// Read implements io.Reader.
func (f *filtered) Read(buffer []byte) (int, error) { return f.input.Read(buffer) }

type socket struct {
	net.Conn

	raw     syscall.RawConn
	in, out direction
}

// A direction has the arguments and results of the Read or Write that is under way, so that a call allocates nothing.
type direction struct {
	attempt func(fd uintptr) (isDone bool) // read or write

	mu    sync.Mutex
	data  []byte
	n     int
	errno syscall.Errno
}

func (d *direction) read(fd uintptr) bool {
	d.n, d.errno = transfer(syscall.SYS_READ, fd, d.data)
	return d.errno != syscall.EAGAIN
}

func (d *direction) write(fd uintptr) bool {
	for d.errno = 0; d.n < len(d.data) && d.errno == 0; {
		var n int
		n, d.errno = transfer(syscall.SYS_WRITE, fd, d.data[d.n:])
		d.n += n
	}
	return d.errno != syscall.EAGAIN
}

// Read implements io.Reader.
func (s *socket) Read(buffer []byte) (int, error) {
	d := &s.in
	d.mu.Lock()
	defer d.mu.Unlock()

	d.data = buffer
	err := s.raw.Read(d.attempt)
	d.data = nil

	switch {
	case err != nil:
		return 0, err
	case d.errno != 0:
		return 0, s.describe("read", d.errno)
	case d.n == 0 && len(buffer) > 0:
		return 0, io.EOF
	}
	return d.n, nil
}

// Write implements io.Writer.
func (s *socket) Write(data []byte) (int, error) {
	d := &s.out
	d.mu.Lock()
	defer d.mu.Unlock()

	d.data, d.n = data, 0
	err := s.raw.Write(d.attempt)
	d.data = nil

	if err == nil && d.errno != 0 {
		err = s.describe("write", d.errno)
	}
	return d.n, err
}

// describe returns the error that package net has for a failed call.
func (s *socket) describe(call string, errno syscall.Errno) error {
	err := &net.OpError{Op: call, Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(call, errno)}
	if err.Source != nil {
		err.Net = err.Source.Network()
	}
	return err
}

package host

// This file reads and writes sockets with system calls of which Go's scheduler is not told. The sockets
// do not block, so it need not know. An ordinary call would wake the scheduler's monitor thread, which
// then interrupts a processor every 70 µs, and so costs the program more than the host itself does.

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawConnOf returns nil for a connection that is no socket.
func rawConnOf(conn net.Conn) syscall.RawConn {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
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

// directWriter returns a function that writes as much as conn takes without blocking, and returns
// the number of bytes. It leaves errors for a blocking write to find. Calls must not overlap.
func directWriter(conn net.Conn) func([]byte) int {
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

// directReader returns a reader of conn. Its calls must not overlap.
func directReader(conn net.Conn) io.Reader {
	raw := rawConnOf(conn)
	if raw == nil {
		return conn
	}

	r := &socketReader{raw: raw}
	r.attempt = func(fd uintptr) bool {
		r.n, r.errno = transfer(syscall.SYS_READ, fd, r.buffer)
		return r.errno != syscall.EAGAIN
	}
	return r
}

type socketReader struct {
	raw     syscall.RawConn
	attempt func(fd uintptr) bool // reads into buffer, and sets n and errno

	buffer []byte
	n      int
	errno  syscall.Errno
}

func (r *socketReader) Read(buffer []byte) (int, error) {
	r.buffer = buffer
	err := r.raw.Read(r.attempt)
	r.buffer = nil

	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, os.NewSyscallError("read", r.errno)
	case r.n == 0 && len(buffer) > 0:
		return 0, io.EOF
	}
	return r.n, nil
}

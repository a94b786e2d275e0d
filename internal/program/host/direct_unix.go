//go:build unix

package host

import (
	"net"
	"syscall"
)

// directWriter returns a function that writes as much as conn takes without blocking, and returns
// the number of bytes. It leaves errors for a blocking write to find. Calls must not overlap.
func directWriter(conn net.Conn) func([]byte) int {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return writeNothing
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return writeNothing
	}

	// One closure serves all calls, so that a write allocates nothing.
	var pending []byte
	var written int
	attempt := func(fd uintptr) bool {
		written, _ = syscall.Write(int(fd), pending)
		return true
	}
	return func(data []byte) int {
		pending, written = data, 0
		_ = raw.Write(attempt)
		pending = nil
		return max(written, 0)
	}
}

package net

// This file knows the connections that standbys have forwarded to the active copy. Their sockets lead to the launcher,
// so what the program does with them must be passed on: see package front.

import (
	"internal/distgear/protocol"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// dgIdleTimeout replaces the idle timeout of a connection whose standby is stopping. A busy client sends its next request
// sooner, and learns from the response that the connection ends.
const dgIdleTimeout = 250 * time.Millisecond

// A dgForwarded does not point to its netFD for good, whose finalizer must still close a socket that the program has dropped.
type dgForwarded struct {
	address         uintptr // of the netFD
	serial, standby uint64

	resetsOnClose bool               // as the launcher has made it
	keepAlive     protocol.KeepAlive // that the client's socket has
	standbyStops  bool
	idle          *netFD // nil unless a server of HTTP waits for the next request
}

// dgForwardedSockets has the connections by their descriptors. One leaves it before its descriptor is closed.
var dgForwardedSockets struct {
	mu   sync.Mutex
	open map[int]*dgForwarded
}

func (fd *netFD) dgNoteForwarded(serial, standby uint64) {
	dgForwardedSockets.mu.Lock()
	defer dgForwardedSockets.mu.Unlock()

	if dgForwardedSockets.open == nil {
		dgForwardedSockets.open = map[int]*dgForwarded{}
	}
	dgForwardedSockets.open[fd.pfd.Sysfd] = &dgForwarded{
		address: uintptr(unsafe.Pointer(fd)), serial: serial, standby: standby, resetsOnClose: fd.family != syscall.AF_UNIX,

		// The standby has accepted the client with the defaults of this package.
		keepAlive: protocol.KeepAlive{
			IsOn: true, Count: defaultTCPKeepAliveCount,
			Idle: int(defaultTCPKeepAliveIdle / time.Second), Interval: int(defaultTCPKeepAliveInterval / time.Second),
		},
	}
}

// dgIfForwarded calls use if a connection is a forwarded one. Its descriptor stays open meanwhile. It compares addresses,
// since the netFD of another copy may have the number of any descriptor.
func (fd *netFD) dgIfForwarded(use func(*dgForwarded)) {
	if !runtime.DGHasOneActive || fd == nil {
		return
	}

	dgForwardedSockets.mu.Lock()
	defer dgForwardedSockets.mu.Unlock()
	if c := dgForwardedSockets.open[fd.pfd.Sysfd]; c != nil && c.address == uintptr(unsafe.Pointer(fd)) {
		use(c)
	}
}

// allowCleanEnd precedes an end that the program has chosen. Until then, the death of this process resets the connection.
func (c *dgForwarded) allowCleanEnd(descriptor int) {
	if c.resetsOnClose {
		c.resetsOnClose = false
		_ = syscall.SetsockoptLinger(descriptor, syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{}) // the socket is open
	}
}

// dgBeforeOwnEnd precedes a half-close, or the program's own choice of how the socket is closed.
func (fd *netFD) dgBeforeOwnEnd() {
	fd.dgIfForwarded(func(c *dgForwarded) { c.allowCleanEnd(fd.pfd.Sysfd) })
}

// dgForgetForwarded precedes Close.
func (fd *netFD) dgForgetForwarded() {
	fd.dgIfForwarded(func(c *dgForwarded) {
		c.allowCleanEnd(fd.pfd.Sysfd)
		delete(dgForwardedSockets.open, fd.pfd.Sysfd)
	})
}

// dgReportKeepAlive follows each call that may have changed the keep-alive.
func (fd *netFD) dgReportKeepAlive() {
	var packet protocol.Writer
	fd.dgIfForwarded(func(c *dgForwarded) {
		if now := dgReadKeepAlive(fd.pfd.Sysfd); now != c.keepAlive {
			c.keepAlive = now
			packet = protocol.Writer{protocol.ControlKeepAlive}
			packet.Uint(c.serial)
			packet.KeepAlive(now)
		}
	})

	if packet != nil {
		_ = dgSend(dgControl(), packet, nil) // without the launcher, the connection is gone too
	}
}

func dgReadKeepAlive(descriptor int) protocol.KeepAlive {
	option := func(level, name int) int {
		value, _ := syscall.GetsockoptInt(descriptor, level, name) // each socket of TCP has these
		return value
	}
	return protocol.KeepAlive{
		IsOn:     option(syscall.SOL_SOCKET, syscall.SO_KEEPALIVE) != 0,
		Idle:     option(syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE),
		Interval: option(syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL),
		Count:    option(syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT),
	}
}

func dgNoteStoppingStandby(standby uint64) {
	dgForwardedSockets.mu.Lock()
	defer dgForwardedSockets.mu.Unlock()

	for _, c := range dgForwardedSockets.open {
		if c.standby == standby && !c.standbyStops {
			c.standbyStops = true
			c.shortenIdleTimeout()
		}
	}
}

func (c *dgForwarded) shortenIdleTimeout() {
	if c.standbyStops && c.idle != nil {
		_ = c.idle.SetReadDeadline(time.Now().Add(dgIdleTimeout)) // the socket is open
	}
}

// DGSetIdle says whether a server waits for a further request on a connection, and would close it at its read deadline.
// The server must not set that deadline while the connection is idle.
func DGSetIdle(conn Conn, isIdle bool) {
	fd := dgSocketOf(conn)
	fd.dgIfForwarded(func(c *dgForwarded) {
		if c.idle = nil; isIdle {
			c.idle = fd
		}
		c.shortenIdleTimeout()
	})
}

// DGStandbyStops reports whether a connection passes a standby that waits for its end.
func DGStandbyStops(conn Conn) (stops bool) {
	dgSocketOf(conn).dgIfForwarded(func(c *dgForwarded) { stops = c.standbyStops })
	return stops
}

// dgSocketOf returns nil for a type of the program's, whose socket may carry more than this connection.
func dgSocketOf(conn Conn) *netFD {
	switch conn := conn.(type) {
	case *TCPConn:
		return conn.fd
	case *UnixConn:
		return conn.fd
	}
	return nil
}

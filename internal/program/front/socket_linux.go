package front

// This file has the sockets that a front carries bytes between, and what the kernel knows about their ends.

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A stream is a connection of TCP or of a Unix socket.
type stream interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// A socket is a stream that is reset when it is closed in any way but closeCleanly, including by the death of this
// process. The peer of a Unix socket cannot tell the difference.
//
// One goroutine may read while another writes.
type socket struct {
	stream

	writing sync.Mutex
	failure error // what a write has learned of a reset or a timeout; writing guards it
}

func newSocket(s stream) *socket {
	setResetOnClose(s, true)
	return &socket{stream: s}
}

func setResetOnClose(s stream, resets bool) {
	tcp, isTCP := s.(*net.TCPConn)
	switch {
	case isTCP && resets:
		_ = tcp.SetLinger(0) // it fails only on a closed socket
	case isTCP:
		_ = tcp.SetLinger(-1)
	}
}

// Read returns io.EOF only if the peer has sent a clean end.
func (s *socket) Read(buffer []byte) (int, error) {
	n, err := s.stream.Read(buffer)
	if !errors.Is(err, io.EOF) || !s.isHungUp() {
		return n, err
	}

	// Linux reports a reset to one system call only. If that was a write, a read finds what looks like a clean end.
	// No write blocks on a socket that is hung up.
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.failure != nil {
		return n, s.failure
	}
	return n, err
}

// Write implements io.Writer.
func (s *socket) Write(data []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()

	n, err := s.stream.Write(data)
	if err != nil && !errors.Is(err, syscall.EPIPE) { // EPIPE stands for a reset that has followed a clean end
		s.failure = err
	}
	return n, err
}

// isHungUp reports whether both directions have ended, cleanly or not.
func (s *socket) isHungUp() bool {
	isHungUp := true
	s.control(func(fd int) { isHungUp = pollHangUp(fd) })
	return isHungUp
}

func pollHangUp(fd int) bool {
	events := []unix.PollFd{{Fd: int32(fd)}}
	for {
		if _, err := unix.Poll(events, 0); !errors.Is(err, syscall.EINTR) {
			return events[0].Revents&unix.POLLHUP != 0
		}
	}
}

func (s *socket) awaitHangUp() {
	if raw, err := s.SyscallConn(); err == nil {
		_ = raw.Read(func(fd uintptr) bool { return pollHangUp(int(fd)) }) // an error means that the socket is closed
	}
}

// control calls use with the descriptor, unless the socket is closed.
func (s *socket) control(use func(fd int)) {
	if raw, err := s.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}

func (s *socket) reset() { s.Close() }

func (s *socket) closeCleanly() {
	setResetOnClose(s.stream, false)
	s.Close()
}

func (s *socket) closeAfterDelivery(ctx context.Context) {
	_ = s.CloseWrite() // it may have been called before
	s.awaitDelivery(ctx)
	s.closeCleanly()
}

// awaitDelivery reports whether the peer has acknowledged all that was written. It gives up after lingerTime, or when
// the peer has ended too.
func (s *socket) awaitDelivery(ctx context.Context) bool {
	if _, isTCP := s.stream.(*net.TCPConn); !isTCP {
		return true // a write to a Unix socket goes straight to the peer's queue
	}

	ctx, cancel := context.WithTimeout(ctx, lingerTime)
	defer cancel()

	// The kernel has no event for this.
	for wait := time.Millisecond; !s.isHungUp(); wait = min(2*wait, retryPause) {
		unacknowledged := 0
		s.control(func(fd int) { unacknowledged, _ = unix.IoctlGetInt(fd, unix.SIOCOUTQ) })
		if unacknowledged == 0 {
			return true
		}

		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return false
		}
	}
	return false
}

func (s *socket) setKeepAlive(k protocol.KeepAlive) {
	if tcp, isTCP := s.stream.(*net.TCPConn); isTCP {
		// The kernel of the server has accepted the same values.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: k.IsOn, Idle: time.Duration(k.Idle) * time.Second, Interval: time.Duration(k.Interval) * time.Second, Count: k.Count,
		})
	}
}

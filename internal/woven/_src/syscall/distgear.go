package syscall

// This file makes the descriptors 0, 1 and 2 of every process mean home's. See member/streams.go.

import (
	"internal/distgear/member"
	"runtime"
)

func init() { member.DescribeError = func(errno int) string { return Errno(errno).Error() } }

// dgOutput reports whether it has sent a member's write on its way to home's standard output or error. For a stream
// that is direct it has not, and the system call gets to useStream.
func dgOutput(fd int, p []byte) bool {
	return (fd == 1 || fd == 2) && runtime.DGInMember() && member.Output(fd, p)
}

func dgWriteAtHome(fd int, p []byte) (n int, err error) {
	data := append([]byte(nil), p...) // so that p may stay on the caller's stack
	member.AtHome(func() { n, err = Write(fd, data) })
	return n, err
}

// dgUsesStream reports whether a system call on a standard stream concerns other processes than the caller's.
//
//go:nosplit
func dgUsesStream(trap, fd uintptr) bool {
	if fd > 2 || runtime.DGIsCopy {
		return false
	}
	return trap == SYS_CLOSE || trap == SYS_WRITE && fd != 0 && runtime.DGProcess > 1
}

// useStream makes such a call. A member keeps its own streams open, or its next file would pass for one of them.
func (c *dgSyscall) useStream() (uintptr, Errno) {
	fd := int(c.numbers[0])
	switch {
	case c.rule.trap == SYS_WRITE:
		return dgAsResult(dgWriteAtHome(fd, c.bytes(1, c.numbers[2])))
	case runtime.DGInMember():
		var err error
		member.AtHome(func() { err = Close(fd) })
		return dgAsResult(0, err)
	case fd != 0:
		member.BeforeClosingStream(fd)
	}
	return c.runHere()
}

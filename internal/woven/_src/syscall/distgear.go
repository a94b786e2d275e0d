package syscall

import (
	"internal/distgear/member"
	"runtime"
)

// dgOutput reports whether it has sent a member's write to home's standard output or error.
func dgOutput(fd int, p []byte) bool {
	if fd != 1 && fd != 2 || !runtime.DGInMember() {
		return false
	}
	member.RequireMapping(p)
	member.Output(fd, p)
	return true
}

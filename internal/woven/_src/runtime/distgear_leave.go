package runtime

// This file lets SIGTERM ask a member to leave. Schedulers send it to every process of a job, and not only to
// the launcher.

import "internal/runtime/atomic"

var (
	// DGLeavesOnSIGTERM is set in a member as soon as it has its number.
	DGLeavesOnSIGTERM atomic.Bool

	// DGGotSIGTERM is polled by the link's goroutine, which wakes ten times a second.
	DGGotSIGTERM atomic.Bool
)

// dgAsksToLeave runs in the signal handler, and reports whether the signal is dealt with.
//
//go:nowritebarrierrec
func dgAsksToLeave(signal uint32, info *siginfo) bool {
	const sigterm = 15
	if signal != sigterm || !DGLeavesOnSIGTERM.Load() {
		return false
	}

	// A goroutine that signals its own process means to end the program, which must not go on in silence.
	if sender := int32(info.si_addr); int(sender) == getpid() {
		return false
	}
	DGGotSIGTERM.Store(true)
	return true
}

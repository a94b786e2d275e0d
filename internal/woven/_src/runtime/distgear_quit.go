package runtime

// This file postpones SIGQUIT at home, so that the upper half can print the goroutines of the members first.
//
// The signal is raised again afterwards, and Go handles it as ever. People send it to programs that
// hang, perhaps in the runtime itself. So the thread that watches the link, which needs no processor,
// raises it if the upper half is late.

import "internal/runtime/atomic"

// dgQuitPatience is how late the upper half may be, in nanoseconds.
const dgQuitPatience = 2e9

// The states of dgQuit, in their order.
const (
	dgQuitNotSent = iota
	dgQuitPostponed
	dgQuitTaken // some thread prints, and then raises the signal
	dgQuitRaised
)

var dgQuit struct {
	hasMembers atomic.Bool // only at home
	state      atomic.Uint32
	dueAt      atomic.Int64 // when the upper half should have acted
}

// DGSetHasMembers says whether home has members whose goroutines SIGQUIT is to print.
func DGSetHasMembers(has bool) { dgQuit.hasMembers.Store(has) }

// dgSigsend runs in the signal handler, and reports whether the signal is dealt with.
//
//go:nowritebarrierrec
func dgSigsend(signal uint32) bool {
	if signal != _SIGQUIT {
		return sigsend(signal)
	}

	switch state := dgQuit.state.Load(); {
	case state == dgQuitRaised:
		return false
	case state != dgQuitNotSent && panicking.Load() == 0:
		return true // a signal to the process group arrives a second time, by way of the launcher
	case sigsend(signal):
		return true
	case !dgQuit.hasMembers.Load(), signal_ignored(signal):
		return false
	case panicking.Load() != 0:
		return false // with GOTRACEBACK=crash, Go's threads send it to each other
	}

	dgLastWords.dying.Store(true)
	DGPostponeQuit(nanotime())
	dgQuit.state.CompareAndSwap(dgQuitNotSent, dgQuitPostponed)
	return true
}

// DGQuitIsPostponed reports whether a SIGQUIT waits for the upper half.
func DGQuitIsPostponed() bool { return dgQuit.state.Load() == dgQuitPostponed }

// DGPostponeQuit says by when the upper half will call DGTakeQuit.
func DGPostponeQuit(until int64) { dgQuit.dueAt.Store(until) }

// DGTakeQuit reports whether a SIGQUIT was postponed. If so, the caller must call DGQuit.
func DGTakeQuit() bool { return dgQuit.state.CompareAndSwap(dgQuitPostponed, dgQuitTaken) }

// DGQuit raises the signal that was postponed.
func DGQuit() {
	dgQuit.state.Store(dgQuitRaised)
	raiseproc(_SIGQUIT)
}

// dgQuitIfOverdue runs on the thread that watches the link.
//
//go:nowritebarrierrec
func dgQuitIfOverdue() {
	if DGQuitIsPostponed() && nanotime() > dgQuit.dueAt.Load()+dgQuitPatience && DGTakeQuit() {
		dgWriteLine("distgear: home is stuck and cannot ask the members, so only its own goroutines follow\n\n")
		DGQuit()
	}
}

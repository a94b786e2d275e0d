package runtime

// This file has what package syscall needs to reach home's files.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"unsafe"
)

// DGMayDivert reports whether a system call may wait for another process instead. It may not in
// the upper half, in a child between fork and exec, or once the scheduler has been told of it.
//
//go:nosplit
func DGMayDivert() bool { return dgCanBlock() && getg().syscallsp == 0 }

// DGHashBytes returns Go's hash of b.
func DGHashBytes(b []byte, seed uint64) uint64 {
	return uint64(memhash(noescape(unsafe.Pointer(unsafe.SliceData(b))), uintptr(seed), uintptr(len(b))))
}

// DGTakeRawCall precedes a system call. If the program makes it by itself, and package syscall follows all that it
// may leave behind, it takes the call out of the count that DGTask.RawCalls points to.
//
//go:nosplit
func DGTakeRawCall(isFollowed bool) {
	gp := getg()
	if task := gp.dg.task; task != nil && task.AtRawCall && !gp.dg.inside {
		if task.AtRawCall = false; isFollowed {
			task.RawCalls.Add(-1)
		}
	}
}

// DGAnyHasDescriptor is set once any goroutine has called DGNoteDescriptor.
var DGAnyHasDescriptor atomic.Bool

// DGNoteDescriptor precedes what may give the number of a descriptor to the program, or take one.
//
//go:nosplit
func DGNoteDescriptor() {
	if !DGAnyHasDescriptor.Load() {
		DGAnyHasDescriptor.Store(true)
	}
	if task := getg().dg.task; task != nil {
		task.MayHoldDescriptor = true
	}
}

// DGCheckDescriptor is set by package syscall, in a member.
var DGCheckDescriptor func(trap, a1, a2 uintptr)

// dgBeforeSystemCall is dgEffect for a raw system call whose first arguments are known. Progress bars and loggers ask
// about the terminal of a standard stream all the time. That changes nothing, and every process has those descriptors.
func dgBeforeSystemCall(trap, fd, request uintptr) {
	const (
		ioctl                   = 16*goarch.IsAmd64 + 29*goarch.IsArm64
		getModes, getWindowSize = 0x5401, 0x5413
	)
	if DGInMember() && DGCheckDescriptor != nil {
		DGCheckDescriptor(trap, fd, request)
	}
	if asksTerminal := trap == ioctl && fd <= 2 && (request == getModes || request == getWindowSize); !asksTerminal {
		dgEffect()
	}
}

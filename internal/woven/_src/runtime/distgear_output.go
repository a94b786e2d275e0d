package runtime

// This file writes DistGear's messages and the output of members. member/streams.go has the rest of that.
//
// Messages do not go to descriptor 2. A program may close that, and its next file then has the number.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgMessages is the standard error with which the process was started.
var dgMessages int32 = 2

// dgKeepStandardError runs before any code of the program.
func dgKeepStandardError() {
	// A high number is out of the way of a program that names its descriptors. One above 63 would make Linux
	// enlarge its table, which takes milliseconds in a process with threads.
	const duplicateAndCloseOnExec, preferred, lowest = 1030, 63, 3

	for _, from := range [...]int32{preferred, lowest} {
		if fd, errno := fcntl(2, duplicateAndCloseOnExec, from); errno == 0 {
			dgMessages = fd
			return
		}
	}
}

// DGWriteMessage writes a message of DistGear's. A failure cannot be reported, and does not end the program.
func DGWriteMessage(b []byte) { DGWriteAll(int(dgMessages), b) }

// dgWriteLine writes a short message without waiting for the scheduler.
//
//go:nosplit
func dgWriteLine(line string) {
	write1(uintptr(dgMessages), unsafe.Pointer(unsafe.StringData(line)), int32(len(line)))
}

// DGWriteAll writes to a descriptor, and returns 0 or the number of the error that has stopped it.
func DGWriteAll(fd int, b []byte) (errno int) {
	const inputOutputError = 5

	for len(b) > 0 {
		entersyscall()
		result := write1(uintptr(fd), unsafe.Pointer(&b[0]), int32(min(len(b), 1<<30)))
		exitsyscall()

		switch {
		case result > 0:
			b = b[result:]
		case result == 0:
			return inputOutputError
		case result == -_EAGAIN:
			DGPoll(int32(fd), DGWritable)
		case result != -_EINTR:
			return int(-result)
		}
	}
	return 0
}

// DGRaiseBrokenPipe ends the process as package os does, unless the program ignores or catches SIGPIPE.
func DGRaiseBrokenPipe() { systemstack(sigpipe) }

// DGFailureCode replaces the exit code 0, unless it is 0 too. It is set once output is lost.
var DGFailureCode atomic.Int32

// dgExitIfFailed is the last step of an exit with code 0.
func dgExitIfFailed() {
	if code := DGFailureCode.Load(); code != 0 {
		exit(code)
	}
}

package relay

import (
	"syscall"
	"unsafe"
)

// readMonotonicClock returns the nanoseconds of the clock that Go's runtime uses. Package time hides its origin.
func readMonotonicClock() int64 {
	const clockMonotonic = 1
	var now syscall.Timespec
	_, _, _ = syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockMonotonic, uintptr(unsafe.Pointer(&now)), 0) // zero would end each lease early
	return now.Nano()
}

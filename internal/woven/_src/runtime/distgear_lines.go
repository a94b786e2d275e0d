package runtime

// This file has what the compiler calls for a critical section that does nothing but one Write. member/lines.go explains it.

import (
	"internal/abi"
	"unsafe"
)

// DGPassesWritesFlag marks a struct whose Write is that of its only field, an embedded interface. The compiler has the same
// constant.
const DGPassesWritesFlag abi.TFlag = 1 << 6

// DGBeginLine reports whether the caller may read what the mutex guards. It must then call dgFinishLine next.
func DGBeginLine(mutex unsafe.Pointer) bool {
	return !DGIsCopy && DGIsShared(mutex) && dgCanBlock() && DGUpper.BeginLine(noescape(mutex))
}

// dgFinishLine returns the length of the line, or -1 if the caller has to run its section after all.
func dgFinishLine(mutex unsafe.Pointer, writer any, line []byte) int {
	if DGUpper.WriteLine(mutex, writer, line) {
		return len(line)
	}
	return -1
}

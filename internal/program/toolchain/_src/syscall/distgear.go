package syscall

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// dgOutput reports whether it has sent a member's write to home's standard output or error.
func dgOutput(fd int, p []byte) bool {
	if fd != 1 && fd != 2 || !runtime.DGInMember() {
		return false
	}
	member.Output(fd, p)
	return true
}

// dgAfterSyscall is the barrier for what the kernel has written.
//
//go:noinline
func dgAfterSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) {
	switch trap {
	case SYS_WRITE, SYS_PWRITE64, SYS_SENDTO:
	case SYS_READ, SYS_PREAD64:
		runtime.DGMayHaveWritten(a2, a3)
	default:
		for _, argument := range [...]uintptr{a1, a2, a3, a4, a5, a6} {
			runtime.DGMayHaveWritten(argument, runtime.DGWholeObject)
		}
	}
}

// dgFilled is the barrier for buffers that the kernel finds through a struct.
func dgFilled(buffers ...[]byte) {
	for _, b := range buffers {
		runtime.DGMayWrite(unsafe.Pointer(unsafe.SliceData(b)), uintptr(len(b)))
	}
}

func dgEffect() { member.Effect() }

func dgDirectoryChanged() { member.DirectoryChanged() }

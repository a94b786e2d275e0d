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

// dgBeforeSyscall announces what the kernel may write, and returns the argument of dgAfterSyscall.
//
//go:nosplit
//go:noinline
func dgBeforeSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (announced int) {
	switch trap {
	case SYS_WRITE, SYS_PWRITE64, SYS_SENDTO:
		return 0
	case SYS_READ, SYS_PREAD64:
		runtime.DGBeforeSyscall(a2, a3)
		return 1
	}

	arguments := [...]uintptr{a1, a2, a3, a4, a5, a6}
	for _, argument := range &arguments {
		runtime.DGBeforeSyscall(argument, runtime.DGWholeObject)
	}
	return len(arguments)
}

//go:noinline
func dgAfterSyscall(announced int) { runtime.DGAfterSyscall(announced) }

// dgMayFill precedes and follows a system call with buffers that the kernel finds through a struct.
func dgMayFill(buffers ...[]byte) {
	for _, b := range buffers {
		runtime.DGMayWrite(unsafe.Pointer(unsafe.SliceData(b)), uintptr(len(b)))
	}
}

func dgEffect() { member.Effect() }

func dgDirectoryChanged() { member.DirectoryChanged() }

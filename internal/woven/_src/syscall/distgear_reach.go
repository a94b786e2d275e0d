package syscall

// This file says how far each system call reaches into the memory of the process. A test compares
// it with the calls that each release of Go knows.

import (
	"internal/goarch"
	"runtime"
	_ "unsafe" // for linkname
)

// The calls that package syscall does not name on both architectures.
const (
	dgSysRecvmmsg        = 299*goarch.IsAmd64 + 243*goarch.IsArm64
	dgSysProcessVMReadv  = 310*goarch.IsAmd64 + 270*goarch.IsArm64
	dgSysProcessVMWritev = 311*goarch.IsAmd64 + 271*goarch.IsArm64
	dgSysBpf             = 321*goarch.IsAmd64 + 280*goarch.IsArm64
	dgSysUserfaultfd     = 323*goarch.IsAmd64 + 282*goarch.IsArm64
	dgSysPreadv2         = 327*goarch.IsAmd64 + 286*goarch.IsArm64
	dgSysPkeyMprotect    = 329*goarch.IsAmd64 + 288*goarch.IsArm64
	dgSysRseq            = 334*goarch.IsAmd64 + 293*goarch.IsArm64
	dgSysIoUringSetup    = 425
	dgSysClone3          = 435
	dgSysGetxattrat      = 464

	dgLastJudged = 471
)

// dgReachOf must not move the stack, to which arguments may point.
//
//go:nosplit
func dgReachOf(trap uintptr, arguments *[6]uintptr) runtime.DGReach {
	switch trap {
	case SYS_WRITE, SYS_PWRITE64, SYS_WRITEV, SYS_SENDTO, SYS_SENDMSG, SYS_CLOSE:
		return runtime.DGReachesNothing
	case SYS_EXIT_GROUP:
		return runtime.DGReachesNothing // the child with which Go tries pidfd shares its parent's goroutine, and would never end the announcement
	case SYS_READ, SYS_PREAD64:
		return runtime.DGReachesBuffer
	case SYS_READV, SYS_PREADV, dgSysPreadv2, SYS_VMSPLICE, dgSysProcessVMReadv:
		return runtime.DGReachesVectors
	case SYS_RECVMSG:
		return runtime.DGReachesMessage
	case dgSysRecvmmsg:
		return runtime.DGReachesMessages
	case dgSysBpf, SYS_PTRACE, SYS_KEYCTL, dgSysProcessVMWritev, dgSysClone3, dgSysGetxattrat:
		return runtime.DGReachesAnything
	case SYS_IO_SETUP, dgSysIoUringSetup, dgSysUserfaultfd, dgSysRseq, SYS_SET_ROBUST_LIST, SYS_SET_TID_ADDRESS:
		return runtime.DGReachesForEver

	case SYS_MMAP, SYS_MPROTECT, dgSysPkeyMprotect:
		if arguments[2]&PROT_EXEC != 0 {
			return runtime.DGReachesForEver
		}
	case SYS_IOCTL:
		if forTerminals := uint8(arguments[1]>>8) == 'T'; !forTerminals {
			return runtime.DGReachesAnything
		}
	case SYS_GETSOCKOPT:
		if zeroCopyReceive := arguments[1] == IPPROTO_TCP && arguments[2] == 35; zeroCopyReceive {
			return runtime.DGReachesAnything
		}
	}

	if trap > dgLastJudged {
		return runtime.DGReachesAnything
	}
	return runtime.DGReachesArguments
}

// dgBeforeSyscall fetches what the kernel may use, announces what it may write, and returns the
// argument of dgAfterSyscall.
//
//go:nosplit
//go:noinline
func dgBeforeSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (announced bool) {
	arguments := [...]uintptr{a1, a2, a3, a4, a5, a6}
	writes := dgReachOf(trap, &arguments)
	if runtime.DGLacksChunks() || writes == runtime.DGReachesForEver {
		runtime.DGFetchForSyscall(dgUseOf(trap, &arguments, writes), &arguments)
	}
	return runtime.DGBeforeSyscall(writes, &arguments)
}

//go:nosplit
//go:noinline
func dgAfterSyscall(announced bool) {
	if announced {
		runtime.DGEndUnseen()
	}
}

//go:uintptrkeepalive
//go:nosplit
//go:norace
func RawSyscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	if dgDiverts(trap, a1, a2, a3, a5) {
		return dgDivert(trap, a1, a2, a3, a4, a5, a6)
	}

	announced := dgBeforeSyscall(trap, a1, a2, a3, a4, a5, a6)
	r1, r2, err = RawSyscall6Native(trap, a1, a2, a3, a4, a5, a6)
	dgAfterSyscall(announced)
	return r1, r2, err
}

// Compiled code calls the following in place of the assembly of golang.org/x/sys/unix. The linkname
// makes them callable as assembly is.

//go:linkname dgSyscallNoError
//go:nosplit
func dgSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) { //nolint:unused // the compiler emits its calls
	r1, r2, _ = Syscall(trap, a1, a2, a3)
	return r1, r2
}

//go:linkname dgRawSyscallNoError
//go:nosplit
func dgRawSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) { //nolint:unused // the compiler emits its calls
	r1, r2, _ = RawSyscall(trap, a1, a2, a3)
	return r1, r2
}

package syscall

// This file fetches the chunks of lazy arrays that a system call may read or write. The kernel raises
// no signal for a protected page: the call would fail, or do only a part of its work.

import (
	"internal/goarch"
	"runtime"
)

const (
	dgSysFork           = 57*goarch.IsAmd64 + SYS_CLONE*goarch.IsArm64
	dgSysSendmmsg       = 307*goarch.IsAmd64 + 269*goarch.IsArm64
	dgSysSeccomp        = 317*goarch.IsAmd64 + 277*goarch.IsArm64
	dgSysGetrandom      = 318*goarch.IsAmd64 + 278*goarch.IsArm64
	dgSysPwritev2       = 328*goarch.IsAmd64 + 287*goarch.IsArm64
	dgSysProcessMadvise = 440
	dgSysFutexWaitv     = 449
	dgSysFutexRequeue   = 456
	dgSysSetxattrat     = 463
)

// dgUseOf returns what a call reads or writes, given what it writes. It must not move the stack.
//
//go:nosplit
func dgUseOf(trap uintptr, arguments *[6]uintptr, writes runtime.DGReach) runtime.DGReach {
	const attachToPort = 51 // SO_ATTACH_REUSEPORT_CBPF

	switch trap {
	case SYS_WRITE, SYS_PWRITE64, SYS_GETDENTS64:
		return runtime.DGReachesBuffer
	case dgSysGetrandom:
		return runtime.DGReachesFirstBuffer
	case SYS_SENDTO, SYS_RECVFROM:
		return runtime.DGReachesDatagram
	case SYS_WRITEV, SYS_PWRITEV, dgSysPwritev2, dgSysProcessMadvise:
		return runtime.DGReachesVectors
	case SYS_SENDMSG:
		return runtime.DGReachesMessage
	case dgSysSendmmsg:
		return runtime.DGReachesMessages
	case dgSysProcessVMReadv, dgSysSeccomp, dgSysFutexWaitv, dgSysFutexRequeue, dgSysSetxattrat, SYS_KEXEC_LOAD:
		return runtime.DGReachesAnything
	}

	// A filter lies behind a second pointer. The child of a raw fork could not fetch for itself.
	setsFilter := trap == SYS_PRCTL && arguments[0] == PR_SET_SECCOMP ||
		trap == SYS_SETSOCKOPT && arguments[1] == SOL_SOCKET && (arguments[2] == SO_ATTACH_FILTER || arguments[2] == attachToPort)
	if setsFilter || trap == SYS_CLONE || trap == dgSysFork {
		return runtime.DGReachesAnything
	}
	return writes
}

//go:build linux

package main

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// refuseThreadClocks keeps this process and its children from reading the CPU clock of a thread. Placement then goes by the
// wall clock, so a task that holds its processor without computing counts as work, as it would on a machine with a core for it.
func refuseThreadClocks() error {
	// These are offsets in the kernel's seccomp_data. The clock of a thread has a negative number.
	const callNumber, firstArgument, sign = 0, 16, 1 << 31
	const load, jump = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: load, K: callNumber},
		{Code: jump | unix.BPF_JEQ, K: unix.SYS_CLOCK_GETTIME, Jf: 3},
		{Code: load, K: firstArgument},
		{Code: jump | unix.BPF_JSET, K: sign, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(program))); errno != 0 {
		return errno
	}
	return nil
}

package cloud

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// response is the kernel's struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// syncFilter stops fsync and fdatasync. It also stops the opening of a file with O_SYNC or O_DSYNC,
// which is exact for a file that is then written once, as NATS does with its metadata.
func syncFilter() []unix.SockFilter {
	const (
		load, ifEqual, ifSet, verdict = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ, unix.BPF_JMP | unix.BPF_JSET, unix.BPF_RET
		number, thirdArgument         = 0, 32 // offsets in struct seccomp_data
	)
	return []unix.SockFilter{
		{Code: load, K: number},
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 4},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_OPENAT, Jf: 3},
		{Code: load, K: thirdArgument},
		{Code: ifSet, K: unix.O_DSYNC, Jf: 1},
		{Code: verdict, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: verdict, K: unix.SECCOMP_RET_ALLOW},
	}
}

// interceptSyncs makes the syncs of the calling thread and of its future children wait until they are
// released. The items of the line are the IDs of waiting calls.
func interceptSyncs() (line[uint64], error) {
	filter := syncFilter()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	// Without the second flag, each of the Go runtime's signals would restart the wait.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return line[uint64]{}, fmt.Errorf("installing a seccomp filter, which needs Linux 5.19: %w", errno)
	}

	// ask reports false if the calling process has been killed or interrupted meanwhile.
	ask := func(request uintptr, argument unsafe.Pointer) (bool, error) {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(argument))
		switch {
		case errors.Is(errno, unix.ENOENT), errors.Is(errno, unix.EINTR):
			return false, nil
		case errno != 0:
			return false, errno
		}
		return true, nil
	}
	receive := func() (uint64, bool, error) {
		var n notification
		ok, err := ask(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
		return n.id, ok, err
	}
	release := func(id uint64) error {
		_, err := ask(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
		return err
	}
	return line[uint64]{int(fd), receive, release}, nil
}

package syscall

// This file keeps DistGear's own descriptors from releasing the program's locks.
//
// The kernel releases the fcntl locks that a process has on a file when the process closes any descriptor of
// that file. So a descriptor that DistGear has opened stays open for as long as its file may be locked, and
// is used again in place of a new one. The locks of flock and F_OFD_SETLK belong to one open file, and need
// no such care.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// dgGetOwnLock is F_OFD_GETLK. Unlike F_GETLK, it also finds the locks of the calling process.
const dgGetOwnLock = 36

const dgSetOwnLock, dgAwaitOwnLock = 37, 38 // F_OFD_SETLK and F_OFD_SETLKW

// A dgOwnFile is a descriptor that DistGear has opened for reading, and that the program does not know.
type dgOwnFile struct {
	fd   int
	file dgFileID

	isLeftOver bool // see dgCloseUnasked; it may not be open for reading
}

// dgLocking is guarded by the lock of package member.
var dgLocking struct {
	hasBegun bool             // the program has asked for a lock in this process
	underWay map[dgFileID]int // the calls that may get a lock at any moment
	unused   []dgOwnFile      // these wait to be closed
}

// lock is fcntl with a command for locks.
func (c *dgSyscall) lock() (uintptr, Errno) {
	if DGIsOfHome(int(c.numbers[0])) {
		return c.route()
	}

	var status Stat_t
	if Fstat(int(c.numbers[0]), &status) != nil {
		return c.runHere()
	}
	file := dgFileID{status.Dev, status.Ino}

	member.Exclusively(func() {
		if !dgLocking.hasBegun {
			dgLocking.hasBegun, dgLocking.underWay = true, map[dgFileID]int{}
		}
		dgLocking.underWay[file]++
	})
	result, err := c.runHere()

	member.Exclusively(func() {
		if dgLocking.underWay[file]--; dgLocking.underWay[file] == 0 {
			delete(dgLocking.underWay, file)
		}
		dgCloseUnused()
	})
	return result, err
}

// dgOpenOwn opens for reading what a process of this machine has open, also a file that has been renamed or
// removed. The caller holds the lock of package member.
func dgOpenOwn(process string, fd int, file dgFileID) (own dgOwnFile, ok bool) {
	for i, unused := range dgLocking.unused {
		if unused.file == file && !unused.isLeftOver {
			dgLocking.unused = append(dgLocking.unused[:i], dgLocking.unused[i+1:]...)
			return unused, true
		}
	}

	// By now the descriptor may stand for another file. To open and close only its path does nothing to that.
	path := dgReopen(process, fd, dgOnlyPath)
	if path < 0 {
		return own, false
	}
	defer Close(path)

	var status Stat_t
	if Fstat(path, &status) != nil || status.Mode&S_IFMT != S_IFREG || file != (dgFileID{status.Dev, status.Ino}) {
		return own, false
	}
	own = dgOwnFile{fd: dgReopen("self", path, O_RDONLY|O_NONBLOCK), file: file}
	return own, own.fd >= 0
}

// close closes the descriptor as soon as that releases no lock. The caller holds the lock of package member.
func (own dgOwnFile) close() {
	dgLocking.unused = append(dgLocking.unused, own)
	dgCloseUnused()
}

// dgCloseUnasked closes a descriptor that the program has opened and not closed, as soon as that releases no lock.
func dgCloseUnasked(fd int) {
	var status Stat_t
	if flags, _ := fcntl(fd, F_GETFL, 0); flags&dgOnlyPath != 0 || Fstat(fd, &status) != nil || status.Mode&S_IFMT != S_IFREG {
		Close(fd)
		return
	}
	member.Exclusively(dgOwnFile{fd: fd, file: dgFileID{status.Dev, status.Ino}, isLeftOver: true}.close)
}

func dgCloseUnused() {
	kept := dgLocking.unused[:0]
	for _, own := range dgLocking.unused {
		if own.mayBeLocked() {
			kept = append(kept, own)
		} else {
			Close(own.fd)
		}
	}
	dgLocking.unused = kept
}

// mayBeLocked takes the lock of any process for one of this process, since the kernel names only one lock.
func (own dgOwnFile) mayBeLocked() bool {
	if !dgLocking.hasBegun && !runtime.DGUsesC { // C takes its locks unseen
		return false
	}
	wholeFile := Flock_t{Type: F_WRLCK}
	return dgLocking.underWay[own.file] > 0 || FcntlFlock(uintptr(own.fd), dgGetOwnLock, &wholeFile) != nil || wholeFile.Type != F_UNLCK
}

// dgReopen opens a descriptor of a process on this machine anew, or returns -1.
func dgReopen(process string, fd, flags int) int {
	path := []byte("/proc/" + process + "/fd/" + dgDecimal(fd) + "\x00")
	workingDirectory := _AT_FDCWD
	opened, _, err := Syscall6(SYS_OPENAT|dgJudged, uintptr(workingDirectory), uintptr(unsafe.Pointer(&path[0])), uintptr(flags|O_CLOEXEC), 0, 0, 0)
	runtime.KeepAlive(path)
	if err != 0 {
		return -1
	}
	return int(opened)
}

func dgDecimal(n int) string {
	digit := string(rune('0' + n%10))
	if n < 10 {
		return digit
	}
	return dgDecimal(n/10) + digit
}

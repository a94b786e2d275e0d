package poll

// This file lets a member's small writes to a file of home's travel behind. member/writes.go explains it.

import (
	"internal/distgear/member"
	"runtime"
	"syscall"
	"unsafe"
)

// DGNameOf is set by package os. It returns the name of a file that was opened by its path.
var DGNameOf func(*FD) string

// A dgLentFile is what home keeps in the FD of a file to which members write behind.
type dgLentFile = member.LentFile

func init() {
	member.ConsiderLending = func(fd unsafe.Pointer, borrower uint32) { (*FD)(fd).dgConsiderLending(borrower) }
	member.WriteDescriptor = dgWriteDescriptor
}

// dgMayWriteBehind reports whether the file is worth asking home for. In a program that has closed a standard stream, the
// output of one job after the other gets that number.
func (fd *FD) dgMayWriteBehind() bool {
	return fd.dgPosition.isLendable || fd.dgForMember && fd.Sysfd <= 2
}

// dgWritesBehind reports whether a write is on its way. If not, the caller has to make it.
func (fd *FD) dgWritesBehind(p []byte, offset int64) bool {
	return runtime.DGProcess > 1 && fd.dgMayWriteBehind() && fd.Sysfd >= 0 && member.WriteBehind(unsafe.Pointer(fd), p, offset, fd.dgForMember)
}

// dgCountWrite counts a write for placement. A small one that can travel behind counts as a part of a call, by chance.
func (fd *FD) dgCountWrite(p []byte) {
	const bytesPerCall, bytesPerWrite = 64 << 10, 4 << 10

	if !fd.dgPosition.isLendable || runtime.DGRandom(bytesPerCall) < bytesPerWrite+len(p) {
		runtime.DGCountCalls(unsafe.Pointer(fd), 1, len(p))
	}
}

// dgConsiderLending runs at home. A write that promises to be on the disk, or that may wait, has to be a call.
func (fd *FD) dgConsiderLending(borrower uint32) {
	if fd.incref() != nil {
		member.RefuseLending(unsafe.Pointer(fd), borrower)
		return
	}
	defer fd.decref()

	var status syscall.Stat_t
	flags, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd.Sysfd), syscall.F_GETFL, 0)
	isPlain := errno == 0 && flags&syscall.O_ACCMODE != syscall.O_RDONLY && flags&(syscall.O_DSYNC|syscall.O_DIRECT) == 0
	if !isPlain || syscall.Fstat(fd.Sysfd, &status) != nil || !dgKeepsWrites(fd.Sysfd, &status) {
		member.RefuseLending(unsafe.Pointer(fd), borrower)
		return
	}

	fd.DGKeepPosition() // the link's goroutine could not wait for a position that is lent
	description := member.LentFile{Descriptor: fd.Sysfd, ID: member.FileID{Device: status.Dev, Inode: status.Ino}, Name: DGNameOf(fd)}
	member.LendFile(unsafe.Pointer(fd), borrower, &fd.dgLent, description)
}

// dgKeepsWrites reports whether two writes to a file mean the same as one with the bytes of both. In the kernel's own
// file systems, which have no blocks, each write is a command.
func dgKeepsWrites(descriptor int, status *syscall.Stat_t) bool {
	const nullDevice = 1<<8 | 3
	if status.Mode&syscall.S_IFMT == syscall.S_IFCHR {
		return status.Rdev == nullDevice
	}

	var system syscall.Statfs_t
	return status.Mode&syscall.S_IFMT == syscall.S_IFREG && syscall.Fstatfs(descriptor, &system) == nil && system.Blocks > 0
}

func dgWriteDescriptor(descriptor int, p []byte, offset int64) (errno int) {
	if offset == member.AtPosition {
		return runtime.DGWriteAll(descriptor, p)
	}

	for len(p) > 0 {
		n, err := syscall.Pwrite(descriptor, p, offset)
		switch {
		case err == syscall.EINTR:
		case err != nil:
			return int(err.(syscall.Errno))
		case n == 0:
			return int(syscall.EIO)
		default:
			p, offset = p[n:], offset+int64(n)
		}
	}
	return 0
}

// dgLostWrite returns, at home, the error of a write that a member has reported as done.
func (fd *FD) dgLostWrite() error {
	if runtime.DGProcess == 1 && fd.dgMayWriteBehind() {
		return dgAsError(member.FailureOf(&fd.dgLent))
	}
	return nil
}

// dgEndLoans precedes the closing of the descriptor, which nothing else uses any more.
func (fd *FD) dgEndLoans() (lostWrite error) {
	if fd.dgLent == nil {
		return nil
	}
	return dgAsError(fd.dgLent.Close())
}

func dgAsError(errno int) error {
	if errno == 0 {
		return nil
	}
	return syscall.Errno(errno)
}

// DGTargetOfLines says where log lines go that are written to the descriptor: see member/lines.go.
func (fd *FD) DGTargetOfLines(isStandard bool) (target member.LineTarget) {
	switch {
	case isStandard && fd.Sysfd > 0:
		target.Stream = fd.Sysfd
	case !isStandard && fd.dgMayWriteBehind() && fd.Sysfd >= 0:
		target.File = unsafe.Pointer(fd)
	}
	return target
}

package os

// This file is home's part in creating a file without a checkpoint. member/creations.go explains it.

import (
	"internal/distgear/member"
	"internal/poll"
	"syscall"
	"unsafe"
)

func init() {
	member.CreateDescriptor, member.WrapDescriptor, member.RemoveIfEmpty = dgCreateDescriptor, dgWrapDescriptor, dgRemoveIfEmpty
	poll.DGNameOf = func(fd *poll.FD) string { return (*file)(unsafe.Pointer(fd)).name }
}

// dgCreateTentatively returns nil if the file has to be opened in the ordinary way. Other goroutines may well open a
// file too that is only created if it is missing.
func dgCreateTentatively(name string, flag int, perm FileMode) *File {
	if flag&O_CREATE == 0 || flag&(O_EXCL|O_TRUNC) == 0 {
		return nil
	}
	return (*File)(member.CreateTentatively(name, flag, syscallMode(perm)))
}

func dgCreateDescriptor(path string, flag int, mode uint32) (descriptor int, id member.FileID) {
	descriptor, err := syscall.Open(path, flag|O_EXCL|syscall.O_CLOEXEC, mode)
	if err != nil {
		return -1, id
	}

	var status syscall.Stat_t
	syscall.Fstat(descriptor, &status)
	return descriptor, member.FileID{Device: status.Dev, Inode: status.Ino}
}

func dgWrapDescriptor(descriptor int, name string, flag int) (file, fd unsafe.Pointer) {
	syscall.DGNoteCreated(descriptor)
	f := newFile(descriptor, name, kindOpenFile, flag&syscall.O_NONBLOCK != 0)
	f.appendMode = flag&O_APPEND != 0
	f.pfd.DGOpenedForMember()
	return unsafe.Pointer(f), unsafe.Pointer(&f.pfd)
}

func dgRemoveIfEmpty(path string, id member.FileID) {
	var status syscall.Stat_t
	if syscall.Lstat(path, &status) == nil && status.Size == 0 && id == (member.FileID{Device: status.Dev, Inode: status.Ino}) {
		syscall.Unlink(path)
	}
}

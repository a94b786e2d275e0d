package os

// This file has home's part in creating a file without a checkpoint, and reports the files that goroutines notice.
// member/creations.go and member/sightings.go explain both.

import (
	"internal/distgear/member"
	"internal/poll"
	"syscall"
	"unsafe"
)

func init() {
	member.CreateDescriptor, member.WrapDescriptor, member.RemoveIfUnused = dgCreateDescriptor, dgWrapDescriptor, dgRemoveIfUnused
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

// dgRemoveIfUnused takes one descriptor for that of the file's creator. Whoever has another would go on with a file that
// has no name.
func dgRemoveIfUnused(path string, id member.FileID) (isGone, keepsID bool) {
	descriptors := dgCountDescriptors(id)

	var status syscall.Stat_t
	if syscall.Lstat(path, &status) != nil || id != (member.FileID{Device: status.Dev, Inode: status.Ino}) {
		return descriptors == 0, false // it was removed, and not renamed
	}
	if descriptors > 1 || status.Size != 0 || status.Nlink != 1 {
		return false, false
	}

	// This descriptor is never closed, or the file that the goroutine creates anew would likely get the same inode.
	const onlyPath = 0x200000 // O_PATH
	_, err := syscall.Open(path, onlyPath|syscall.O_CLOEXEC, 0)
	return err == nil && syscall.Unlink(path) == nil, true
}

// dgNoteStatus leaves out a file that has content, which no loss removes anyway.
func dgNoteStatus(status *syscall.Stat_t) {
	if status.Mode&syscall.S_IFMT == syscall.S_IFREG && status.Size == 0 && member.WantsSightings() {
		member.NoteSightings(member.SightingOfFile(member.FileID{Device: status.Dev, Inode: status.Ino}))
	}
}

// openFileNolog notes a file that it has opened, or that was in the way of O_EXCL.
func openFileNolog(name string, flag int, perm FileMode) (*File, error) {
	f, err := openFileNologNative(name, flag, perm)
	if !member.WantsSightings() {
		return f, err
	}

	var status syscall.Stat_t
	if err == nil && syscall.DGStatusAtOpening(f.pfd.Sysfd, &status) || IsExist(err) && syscall.Lstat(name, &status) == nil {
		dgNoteStatus(&status)
	}
	return f, err
}

// dgCountDescriptors returns how often this process has a file open, or 0 if the file has no name any more.
func dgCountDescriptors(id member.FileID) (count int) {
	const folder = "/proc/self/fd/"
	listing, err := syscall.Open(folder, O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer syscall.Close(listing)

	for entries := make([]byte, 4096); ; {
		n, _ := syscall.ReadDirent(listing, entries)
		if n <= 0 {
			return count
		}

		_, _, names := syscall.ParseDirent(entries[:n], -1, nil)
		for _, name := range names {
			var status syscall.Stat_t
			if syscall.Stat(folder+name, &status) == nil && status.Nlink > 0 && id == (member.FileID{Device: status.Dev, Inode: status.Ino}) {
				count++
			}
		}
	}
}

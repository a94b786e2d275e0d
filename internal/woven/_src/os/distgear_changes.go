package os

// This file leaves changes of files to home while the goroutine takes checkpoints. Each is one call, which happens
// exactly once whenever the member is lost.

import (
	"internal/distgear/member"
	"internal/poll"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

func init() {
	member.SetFileFinalizer = func(p unsafe.Pointer) { runtime.SetFinalizer((*file)(p), (*file).close) }
}

func dgAtHome(change func() error) (err error) {
	member.AtHome(func() { err = change() })
	return err
}

func OpenFile(name string, flag int, perm FileMode) (*File, error) {
	if f := dgCreateTentatively(name, flag, perm); f != nil {
		return f, nil
	}

	changes := flag&(syscall.O_ACCMODE|O_CREATE|O_TRUNC) != 0
	if changes && member.ChangesAtHome(0, name) {
		return dgOpenAtHome(name, flag, perm)
	}

	f, err := OpenFileNative(name, flag, perm)
	if err == nil && !changes && member.FollowsEffects {
		f.pfd.DGOpenedToRead(name, flag)
	}
	return f, err
}

func dgOpenAtHome(name string, flag int, perm FileMode) (f *File, err error) {
	member.AtHome(func() {
		opened, failure := OpenFileNative(name, flag, perm)
		if failure == nil {
			opened.pfd.DGOpenedForMember()
		}
		f, err = opened, failure
	})
	return f, err
}

func openDir(name string) (*File, error) {
	f, err := openDirNative(name)
	if err == nil && member.FollowsEffects {
		f.pfd.DGOpenedToRead(name, syscall.O_DIRECTORY)
	}
	return f, err
}

func (file *file) close() error {
	if file == nil || file.pfd.DGClosesPlainly() {
		return file.closeNative()
	}

	err := file.pfd.DGClose(file.closeNative)
	if err == poll.ErrFileClosing {
		err = ErrClosed
	}
	if _, isWrapped := err.(*PathError); err != nil && !isWrapped {
		err = &PathError{Op: "close", Path: file.name, Err: err}
	}
	return err
}

func WriteFile(name string, data []byte, perm FileMode) error {
	if !member.ChangesAtHome(len(data), name) {
		return WriteFileNative(name, data, perm)
	}
	copied := append([]byte(nil), data...) // so that the caller's buffer stays private
	return dgAtHome(func() error { return WriteFileNative(name, copied, perm) })
}

func Rename(oldpath, newpath string) error {
	if !member.ChangesAtHome(0, oldpath, newpath) {
		return RenameNative(oldpath, newpath)
	}
	poll.DGRetainFilesIn(oldpath)
	poll.DGRetainFilesIn(newpath)
	return dgAtHome(func() error { return RenameNative(oldpath, newpath) })
}

func Remove(name string) error {
	if !member.ChangesAtHome(0, name) {
		return RemoveNative(name)
	}
	poll.DGRetainFilesIn(name)
	return dgAtHome(func() error { return RemoveNative(name) })
}

func RemoveAll(path string) error {
	if member.HoldsLocalFolder(path) || !member.ChangesAtHome(0, path) {
		return RemoveAllNative(path)
	}
	poll.DGRetainFilesIn(path)
	return dgAtHome(func() error { return RemoveAllNative(path) })
}

func Mkdir(name string, perm FileMode) error {
	if !member.ChangesAtHome(0, name) {
		return MkdirNative(name, perm)
	}
	return dgAtHome(func() error { return MkdirNative(name, perm) })
}

func Link(oldname, newname string) error {
	if !member.ChangesAtHome(0, oldname, newname) {
		return LinkNative(oldname, newname)
	}
	return dgAtHome(func() error { return LinkNative(oldname, newname) })
}

func Symlink(oldname, newname string) error {
	if !member.ChangesAtHome(0, newname) {
		return SymlinkNative(oldname, newname)
	}
	return dgAtHome(func() error { return SymlinkNative(oldname, newname) })
}

func Truncate(name string, size int64) error {
	if !member.ChangesAtHome(0, name) {
		return TruncateNative(name, size)
	}
	return dgAtHome(func() error { return TruncateNative(name, size) })
}

func Chmod(name string, mode FileMode) error {
	if !member.ChangesAtHome(0, name) {
		return ChmodNative(name, mode)
	}
	return dgAtHome(func() error { return ChmodNative(name, mode) })
}

func Chown(name string, uid, gid int) error {
	if !member.ChangesAtHome(0, name) {
		return ChownNative(name, uid, gid)
	}
	return dgAtHome(func() error { return ChownNative(name, uid, gid) })
}

func Lchown(name string, uid, gid int) error {
	if !member.ChangesAtHome(0, name) {
		return LchownNative(name, uid, gid)
	}
	return dgAtHome(func() error { return LchownNative(name, uid, gid) })
}

func Chtimes(name string, atime, mtime time.Time) error {
	if !member.ChangesAtHome(0, name) {
		return ChtimesNative(name, atime, mtime)
	}
	return dgAtHome(func() error { return ChtimesNative(name, atime, mtime) })
}

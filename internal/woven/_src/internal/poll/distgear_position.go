package poll

// This file lets a member read, in sequence, an ordinary file that a goroutine at home has opened. Home lends
// the file's position to shared memory, where a mutex guards it like any variable of the program. A member
// then reads at that offset as it does for ReadAt, and needs no message while the mutex's token stays with it.
//
// Whatever uses the kernel's position at home first takes the position back. That covers all users only while
// nothing but this FD leads to the open file. So the file must have been opened by its path, and its position
// stays with the kernel for ever once the program has had its descriptor.
//
// To read ahead at home and to seek back later would not do: the bytes that wait in the member would miss
// changes of the file.

import (
	"internal/distgear/member"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

const (
	dgLent = -1 // see dgPosition.users

	// A loan costs as much as a few calls. After one that was refused, or that served less than dgWorthLoan
	// bytes, the next dgPause reads of less than that are calls.
	dgWorthLoan = 16 << 10
	dgPause     = 32
)

// A dgPosition is a part of each FD. While users is dgLent and mu is free, isLent is set, the descriptor is
// open, and offset counts in place of the kernel's position.
type dgPosition struct {
	isLendable bool // set when the file is opened

	// users counts those that use the kernel's position, or is dgLent. Only the owner of the FD accesses it.
	users atomic.Int32

	mu             sync.Mutex
	isLent         bool
	pause          int32
	offset, lentAt int64
}

// DGOpenedByPath notes that no other descriptor has the position of a new FD. A file that can be polled may
// have deadlines, which a member would not notice.
func (fd *FD) DGOpenedByPath() {
	fd.dgPosition.isLendable = fd.Sysfd > 2 && !fd.pd.pollable()
	member.NoteOpened(unsafe.Pointer(fd))
}

// DGKeepPosition precedes whatever gives the descriptor away, or closes it.
func (fd *FD) DGKeepPosition() {
	if position := fd.dgUsePosition(); position != nil && position.users.Load() > 1<<30 {
		position.release() // the count must not overflow, and is far from 0
	}
}

// dgUsePosition makes the kernel's position the one that counts, until release. It does nothing outside the
// process that has the descriptor open.
func (fd *FD) dgUsePosition() *dgPosition {
	position := &fd.dgPosition
	if !position.isLendable || fd.Sysfd < 0 || fd.dgOwner() != 0 {
		return nil
	}

	for {
		if users := position.users.Load(); users == dgLent {
			fd.dgTakePositionBack()
		} else if position.users.CompareAndSwap(users, users+1) {
			return position
		}
	}
}

func (position *dgPosition) release() {
	if position != nil {
		position.users.Add(-1)
	}
}

func (fd *FD) dgTakePositionBack() {
	position := &fd.dgPosition
	position.mu.Lock()
	defer position.mu.Unlock()

	if !position.isLent {
		return // another goroutine has done it
	}
	if _, err := syscall.Seek(fd.Sysfd, position.offset, 0); err != nil {
		panic("distgear: the position of a file that a member has read cannot be set: " + err.Error())
	}
	if position.offset-position.lentAt < dgWorthLoan {
		position.pause = dgPause
	}
	position.isLent = false
	position.users.Store(0)
}

// dgLendPosition runs at home, for a goroutine that holds mu.
func (fd *FD) dgLendPosition() {
	position := &fd.dgPosition
	if !position.users.CompareAndSwap(0, dgLent) {
		return
	}

	offset, err := syscall.Seek(fd.Sysfd, 0, 1)
	if err != nil || syscall.DGLend(fd.Sysfd) == (syscall.DGLoan{}) {
		position.users.Store(0)
		return
	}
	position.isLent, position.offset, position.lentAt = true, offset, offset
}

// dgReadAtLentPosition is Read in a member. If it reports false, the owner has to read.
func (fd *FD) dgReadAtLentPosition(p []byte) (n int, ok bool) {
	position := &fd.dgPosition
	if !position.isLendable || len(p) == 0 {
		return 0, false
	}
	object := member.IDIfMadeAtHome(unsafe.Pointer(fd))
	if object == 0 {
		return 0, false
	}

	position.mu.Lock()
	defer position.mu.Unlock()

	if !position.isLent {
		if position.pause > 0 && len(p) < dgWorthLoan {
			position.pause--
			return 0, false
		}
		fd.DGAtOwner(fd.dgLendPosition)
	}
	if position.isLent {
		n, ok = syscall.DGReadBorrowed(object, fd.dgLoan, p, position.offset)
	}
	if !ok {
		position.pause = dgPause
		return 0, false
	}
	position.offset += int64(n)
	return n, true
}

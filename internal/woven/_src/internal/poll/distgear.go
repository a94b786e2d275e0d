package poll

// In a woven program, the methods of a file or socket run in the process that opened it.

import (
	"internal/distgear/copies"
	"internal/distgear/member"
	"runtime"
	"syscall"
	"unsafe"
)

func init() {
	member.IsStream = func(descriptor unsafe.Pointer) bool {
		var status syscall.Stat_t
		if syscall.Fstat((*FD)(descriptor).Sysfd, &status) != nil {
			return false
		}
		kind := status.Mode & syscall.S_IFMT
		return kind != syscall.S_IFREG && kind != syscall.S_IFDIR
	}
}

// dgOwner returns the process that has the descriptor open, or 0 for this one. It precedes every use.
func (fd *FD) dgOwner() uint32 {
	if 0 <= fd.Sysfd && fd.Sysfd <= 2 {
		return member.HomeIfElsewhere()
	}

	// Another copy may be long dead, so its descriptor counts as closed. The reference that this takes stays, or
	// the last user would close whatever has the same number here.
	owner := member.OwnerIfElsewhere(unsafe.Pointer(fd))
	if owner != 0 && runtime.DGIsCopy {
		fd.fdmu.increfAndClose()
		copies.NoteUseOfDescriptor(unsafe.Pointer(fd))
		return 0
	}
	if owner != 0 {
		return owner
	}

	// A call would follow the writes that travel behind, and this use does not.
	if member.CatchUpOnWrites() {
		return fd.dgOwner()
	}
	if !fd.isFile {
		member.AwaitWrites(true) // package syscall does not follow every way to send
	}
	fd.dgNoteUse()
	return 0
}

// dgBeforeWrite lets a copy write to a socket only what cannot be lost.
func (fd *FD) dgBeforeWrite() {
	if runtime.DGIsCopy && !fd.isFile {
		copies.BeforeAnswer()
	}
}

// dgBeforeDatagram is to a server of datagrams what Accept is to others.
func dgBeforeDatagram() { copies.BeforeReceivingDatagram() }

// dgPlace is dgOwner for a method that is about to run there. Placement counts those.
func (fd *FD) dgPlace() uint32 {
	runtime.DGCountCalls(unsafe.Pointer(fd), 1, 0)
	return fd.dgOwner()
}

func (fd *FD) dgCountBytes(p []byte) { runtime.DGCountCalls(unsafe.Pointer(fd), 0, len(p)) }

func dgCall(owner uint32, f func()) { member.Call(owner, "use of a file or socket", f) }

func (fd *FD) Write(p []byte) (int, error) {
	if fd.dgWritesBehind(p, member.AtPosition) {
		return len(p), nil
	}
	if chosen := fd.dgChoose(len(p)); chosen != fd {
		return chosen.WriteNative(p)
	}

	// Output travels with the next commit: see member/streams.go.
	if fd.Sysfd != 1 && fd.Sysfd != 2 {
		fd.dgCountWrite(p)
	}
	owner := fd.dgOwner()
	if owner == 0 {
		return fd.WriteNative(p)
	}
	if (fd.Sysfd == 1 || fd.Sysfd == 2) && !runtime.DGIsShared(unsafe.Pointer(fd)) && member.Output(fd.Sysfd, p) {
		return len(p), nil // that has taken a checkpoint, which must not find the descriptor locked
	}

	var n int
	var err error
	data := append([]byte(nil), p...) // so that p may stay on the caller's stack
	dgCall(owner, func() { n, err = fd.WriteNative(data) })
	member.NoteEndOfOperation()
	return n, err
}

func (fd *FD) Pwrite(p []byte, offset int64) (int, error) {
	if offset >= 0 && fd.dgWritesBehind(p, offset) {
		return len(p), nil
	}
	if chosen := fd.dgChoose(len(p)); chosen != fd {
		return chosen.Pwrite(p, offset)
	}

	fd.dgCountWrite(p)
	owner := fd.dgOwner()
	if owner == 0 {
		return fd.PwriteNative(p, offset)
	}

	var n int
	var err error
	data := append([]byte(nil), p...) // as in Write
	dgCall(owner, func() { n, err = fd.PwriteNative(data, offset) })
	member.NoteEndOfOperation()
	return n, err
}

func (fd *FD) Pread(p []byte, offset int64) (int, error) {
	if chosen := fd.dgChooseReader(); chosen != fd {
		return chosen.PreadNative(p, offset)
	}

	owner := fd.dgOwner()
	if owner == 0 {
		member.CountBorrowedBytes(unsafe.Pointer(fd), len(p))
		return fd.PreadNative(p, offset)
	}

	// A file that has been closed has the descriptor -1.
	if object := member.IDIfMadeAtHome(unsafe.Pointer(fd)); object != 0 && fd.Sysfd > 2 {
		if n, ok := syscall.DGReadBorrowed(object, fd.dgLoan, p, offset); ok {
			return n, fd.eofError(n, nil)
		}
	}

	var n int
	var err error
	data := make([]byte, len(p)) // as in Write
	dgCall(owner, func() { n, err = fd.PreadNative(data, offset) })
	return copy(p, data[:n]), err
}

// dgLoan asks home how this process can read the file by itself.
func (fd *FD) dgLoan() (loan syscall.DGLoan) {
	fd.DGAtOwner(func() {
		if fd.incref() == nil {
			offered := syscall.DGLend(fd.Sysfd)
			member.Exclusively(func() {
				offered.Begin()
				fd.dgWasLent = true
			})
			loan = offered
			fd.decref()
		}
	})
	return loan
}

func (fd *FD) destroy() error {
	if fd.dgWasLent {
		syscall.DGEndLoans(fd.Sysfd)
		defer member.InformAll() // a goroutine may read until that fails, and never synchronise
	}

	lostWrite := fd.dgEndLoans()
	if err := fd.destroyNative(); lostWrite == nil {
		return err
	}
	return lostWrite
}

// DGAtOwner runs f in the process that has the descriptor open.
func (fd *FD) DGAtOwner(f func()) {
	if owner := fd.dgOwner(); owner != 0 {
		dgCall(owner, f)
	} else {
		f()
	}
}

package poll

// This file has the files that home opens in place of a member, so that they outlive the member.
//
// The program must be able to do with such a file all that it could do with one of the member's own, and as fast.
// So a member that needs the descriptor, or finds the calls to home too costly, gets a duplicate. Both descriptors
// lead to one open file, and each operation may take either. Using the duplicate exposes the goroutine.

import (
	"internal/distgear/member"
	"runtime"
	"syscall"
	"unsafe"
)

// A dgDuplicateID names a duplicate by its member, and by the ID of the shared object that has home's descriptor.
type dgDuplicateID struct {
	process uint32
	object  uint64
}

// dgDuplicates has those of this member. The lock of package member guards it, and FD.dgDuplicatedBy at home.
var dgDuplicates map[dgDuplicateID]*FD

func init() {
	member.MarkOpenedForMember = func(fd unsafe.Pointer) { (*FD)(fd).DGOpenedForMember() }
	member.CloseDuplicate = func(object uint64) { dgDuplicateID{runtime.DGProcess, object}.close() }
}

// DGOpenedForMember runs at home, before the file is shared.
func (fd *FD) DGOpenedForMember() { fd.dgForMember = true }

func (fd *FD) dgMayDuplicate() bool { return fd.dgForMember && fd.Sysfd > 2 && runtime.DGInMember() }

// dgChoose returns the FD that is to read or write some bytes: fd, or its duplicate.
func (fd *FD) dgChoose(bytes int) *FD {
	if !fd.dgMayDuplicate() || member.ChangesAtHome(bytes) {
		return fd
	}
	return fd.dgChooseDuplicate()
}

// dgChooseReader is dgChoose for a read. A member reads by itself once it has borrowed the file, so that costs nothing.
func (fd *FD) dgChooseReader() *FD {
	member.CatchUpOnWrites()
	if !fd.dgMayDuplicate() || member.Survives() && !fd.dgHasDuplicate() {
		return fd
	}
	return fd.dgChoose(0)
}

func (fd *FD) dgHasDuplicate() (has bool) {
	id := fd.dgDuplicateID()
	member.Exclusively(func() { has = dgDuplicates[id] != nil })
	return has
}

// dgChooseDuplicate returns the duplicate if there can be one. Only home has the deadlines of a pipe or device.
func (fd *FD) dgChooseDuplicate() *FD {
	if fd.dgPosition.isLendable {
		if duplicate := fd.dgDuplicate(); duplicate != nil {
			return duplicate
		}
	}
	return fd
}

// DGDuplicateForProgram returns a descriptor that stays valid until the file is closed. It reports false unless home
// has opened the file for a member.
func (fd *FD) DGDuplicateForProgram() (descriptor uintptr, ok bool) {
	duplicate := fd.dgDuplicate()
	if duplicate == nil {
		return 0, false
	}
	member.Pin(duplicate.Sysfd)
	return uintptr(duplicate.Sysfd), true
}

// DGGoHomeForDescriptor takes a goroutine home that asks for the descriptor of a file which the program has opened there.
func (fd *FD) DGGoHomeForDescriptor() {
	if !fd.dgForMember && fd.Sysfd > 2 && member.IDIfMadeAtHome(unsafe.Pointer(fd)) != 0 {
		member.BeforeDescriptorOfHome()
	}
}

// DGBeforeFd precedes the program's look at the number of a descriptor of this process.
func (fd *FD) DGBeforeFd() {
	fd.dgOwner()
	member.Pin(fd.Sysfd)
}

func (fd *FD) dgDuplicateID() dgDuplicateID {
	return dgDuplicateID{runtime.DGProcess, member.IDIfMadeAtHome(unsafe.Pointer(fd))}
}

// dgDuplicate exposes the goroutine and returns the duplicate, or returns nil.
func (fd *FD) dgDuplicate() (duplicate *FD) {
	const deed = "used a file directly"
	if !fd.dgMayDuplicate() {
		return nil
	}
	member.FileEffect(deed)

	id := fd.dgDuplicateID()
	member.Exclusively(func() { duplicate = dgDuplicates[id] })
	if duplicate != nil {
		return duplicate
	}

	member.BeginEffect(deed)
	defer member.EndEffect()
	descriptor, err := syscall.DGDuplicateFromHome(func(use func(uintptr)) error {
		member.Exclusively(func() { fd.dgDuplicatedBy = append(fd.dgDuplicatedBy, id) })
		return fd.RawControl(use)
	})
	if err != nil {
		return nil
	}

	made := &FD{Sysfd: descriptor, IsStream: true, ZeroReadIsEOF: true}
	member.Acquired(descriptor, "a file")
	made.Init("file", false)
	member.Exclusively(func() {
		if dgDuplicates == nil {
			dgDuplicates = map[dgDuplicateID]*FD{}
		}
		if dgDuplicates[id] == nil {
			dgDuplicates[id] = made
		}
		duplicate = dgDuplicates[id]
	})
	if duplicate != made {
		made.Close() // another goroutine has asked at the same time
	}
	return duplicate
}

// close runs in the member that may have the duplicate.
func (id dgDuplicateID) close() error {
	var duplicate *FD
	member.Exclusively(func() {
		duplicate = dgDuplicates[id]
		delete(dgDuplicates, id)
	})
	if duplicate == nil {
		return nil
	}
	return duplicate.Close()
}

// DGClosesPlainly reports whether the file can do without DGClose.
func (fd *FD) DGClosesPlainly() bool { return !fd.dgForMember && fd.dgSource == nil && fd.Sysfd != -1 }

// DGClose calls closeFile, and ends what other processes keep of the file.
func (fd *FD) DGClose(closeFile func() error) error {
	if fd.Sysfd == -1 {
		return ErrFileClosing // the usual deferred Close needs no call, and its owner may be gone
	}
	if fd.dgSource != nil {
		member.CatchUpOnWrites() // a move must not come amid the closing
		return fd.dgCloseSource(closeFile)
	}

	own := fd.dgDuplicateID()
	ownErr := own.close()

	var err error
	member.ChangesAtHome(0) // for its cost
	member.AtHome(func() {
		err = closeFile()

		// A duplicate would keep the file's flock, and keep the file from being executed.
		var others []dgDuplicateID
		member.Exclusively(func() { others, fd.dgDuplicatedBy = fd.dgDuplicatedBy, nil })
		for _, id := range others {
			if id != own && !member.HasLeft(id.process) {
				member.CloseDuplicateIn(id.process, id.object)
			}
			if member.HasLeft(id.process) {
				member.CloseFilesOf(id.process) // an apart member's duplicate is open at home, and must not outlast Close
			}
		}
	})
	if err == nil {
		return ownErr
	}
	return err
}

package syscall

// This file lets a member read, at an offset, an ordinary file that a goroutine at home has opened. A call
// to home would send the bytes to every process, as shared memory. Instead, a member that shares home's
// files opens the same file, and one that is apart reads it through its cache.

import (
	"internal/distgear/member"
	"sync"
)

// dgMostBorrowed is the number of files that a member keeps open in this way.
const dgMostBorrowed = 32

// A DGLoan describes a file that is open at home. Its zero value means that it cannot be borrowed.
type DGLoan struct {
	process, fd int
	file        dgFileID
	birth       uint64 // see DGIdentity
	ticket      uint64
}

// dgLent has, at home, the ticket of each descriptor that is lent. Once the program has closed a file, another may have
// its number, its inode and even its time of birth. The lock of package member guards it.
var dgLent struct {
	tickets    map[int]uint64
	lastTicket uint64
}

// A dgBorrowed is a member's way to such a file. It has neither if it could not be opened.
type dgBorrowed struct {
	object uint64 // the ID of the shared object that has home's descriptor
	own    *dgOwnFile
	atHome *dgDescriptor

	next, streak int64 // where the last read ended, and how much was read in a row; atHome.mu guards them
}

// dgBorrowing has the oldest file first. Its read lock keeps a descriptor open.
var dgBorrowing struct {
	sync.RWMutex
	files []*dgBorrowed
}

// DGLend runs at home. The kernel's own files have the size 0, and may differ for each reader.
func DGLend(fd int) DGLoan {
	var status Stat_t
	flags, _, err := Syscall(SYS_FCNTL, uintptr(fd), F_GETFL, 0)
	isReadable := err == 0 && flags&O_ACCMODE != O_WRONLY && flags&(O_DIRECT|dgOnlyPath) == 0
	if !isReadable || Fstat(fd, &status) != nil || status.Mode&S_IFMT != S_IFREG || status.Size == 0 {
		return DGLoan{}
	}
	return DGLoan{process: Getpid(), fd: fd, file: dgFileID{status.Dev, status.Ino}, birth: dgBirthOf(fd)}
}

// Begin makes a loan valid until DGEndLoans. The caller holds the lock of package member.
func (loan *DGLoan) Begin() {
	if loan.process == 0 {
		return
	}
	if dgLent.tickets == nil {
		dgLent.tickets = map[int]uint64{}
	}
	if dgLent.tickets[loan.fd] == 0 {
		dgLent.lastTicket++
		dgLent.tickets[loan.fd] = dgLent.lastTicket
	}
	loan.ticket = dgLent.tickets[loan.fd]
}

// DGEndLoans precedes the closing of a descriptor.
func DGEndLoans(fd int) { member.Exclusively(func() { delete(dgLent.tickets, fd) }) }

func dgIsStillLent(fd int, ticket uint64) (isLent bool) {
	member.Exclusively(func() { isLent = dgLent.tickets[fd] == ticket })
	return isLent
}

// DGReadBorrowed reads like pread, and asks for the loan at a file's first use. If it reports false, home
// has to read, and so finds any error.
func DGReadBorrowed(object uint64, ask func() DGLoan, p []byte, offset int64) (n int, ok bool) {
	// The goroutine may resume at home while it asks.
	for member.HomeIfElsewhere() != 0 {
		dgBorrowing.RLock()
		if b := dgFindBorrowed(object); b != nil {
			defer dgBorrowing.RUnlock()
			return b.readAt(p, offset)
		}
		dgBorrowing.RUnlock()
		dgBorrow(object, ask())
	}
	return 0, false
}

func dgFindBorrowed(object uint64) *dgBorrowed {
	for _, b := range dgBorrowing.files {
		if b.object == object {
			return b
		}
	}
	return nil
}

func dgBorrow(object uint64, loan DGLoan) {
	if member.HomeIfElsewhere() == 0 {
		return
	}
	dgBorrowing.Lock()
	defer dgBorrowing.Unlock()

	if dgFindBorrowed(object) != nil {
		return // another goroutine has asked at the same time
	}
	if len(dgBorrowing.files) == dgMostBorrowed {
		if oldest := dgBorrowing.files[0]; oldest.own != nil {
			member.Exclusively(oldest.own.close)
		} else if oldest.atHome != nil {
			oldest.atHome.mounted.close()
		}
		dgBorrowing.files = dgBorrowing.files[1:]
	}

	b := &dgBorrowed{object: object}
	if loan.process != 0 && !member.Apart {
		member.Exclusively(func() {
			if own, ok := dgOpenOwn(dgDecimal(loan.process), loan.fd, loan.file); ok && dgBirthOf(own.fd) == loan.birth {
				b.own = &own
			} else if ok {
				own.close()
			}
		})
	}
	if loan.process != 0 && b.own == nil {
		b.atHome = &dgDescriptor{atHome: loan.fd, ordinary: true, cached: true, file: loan.file, ticket: loan.ticket, view: new(dgView)}
	}
	dgBorrowing.files = append(dgBorrowing.files, b)
}

func (b *dgBorrowed) readAt(p []byte, offset int64) (n int, ok bool) {
	d := b.atHome
	if b.own != nil {
		n, err := Pread(b.own.fd, p, offset)
		return n, err == nil
	}
	if d == nil || offset < 0 {
		return 0, false
	}

	// The more has been read in a row, the more is fetched ahead.
	d.mu.Lock()
	if offset != b.next {
		b.streak = 0
	}
	ahead := min(b.streak, dgMostAhead)
	b.next, b.streak = offset+int64(len(p)), b.streak+int64(len(p))
	d.mu.Unlock()

	n, err := d.readAt(p, offset, ahead)
	return n, err == 0
}

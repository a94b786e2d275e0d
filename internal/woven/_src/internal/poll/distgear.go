package poll

// In a woven program, the methods of a file or socket run in the process that opened it.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// dgOwner returns the process that has the descriptor open, or 0 for this one.
func (fd *FD) dgOwner() uint32 {
	if 0 <= fd.Sysfd && fd.Sysfd <= 2 {
		return member.HomeIfElsewhere()
	}
	return member.OwnerIfElsewhere(unsafe.Pointer(fd))
}

func dgCall(owner uint32, f func()) { member.Call(owner, "use of a file or socket", f) }

func (fd *FD) Write(p []byte) (int, error) {
	// Output travels with the next commit: package syscall sees to that.
	owner := fd.dgOwner()
	if owner == 0 || (fd.Sysfd == 1 || fd.Sysfd == 2) && !runtime.DGIsShared(unsafe.Pointer(fd)) {
		return fd.WriteNative(p)
	}

	var n int
	var err error
	data := append([]byte(nil), p...) // so that p may stay on the caller's stack
	dgCall(owner, func() { n, err = fd.WriteNative(data) })
	return n, err
}

// DGAtOwner runs f in the process that has the descriptor open.
func (fd *FD) DGAtOwner(f func()) {
	if owner := fd.dgOwner(); owner != 0 {
		dgCall(owner, f)
	} else {
		f()
	}
}

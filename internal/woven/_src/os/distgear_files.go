package os

// This file lets a member that does not share home's files have files and child processes there.

import (
	"internal/distgear/member"
	"runtime"
	"syscall"
	"unsafe"
)

func dgIsOfHome(fd int) bool { return syscall.DGIsOfHome(fd) }

// dgFdForChild is Fd. At home it also takes a file that a member has opened at home.
func (f *File) dgFdForChild() uintptr {
	if f == nil || !dgIsOfHome(f.pfd.Sysfd) || member.HomeIfElsewhere() != 0 {
		return f.Fd()
	}

	var fd int
	f.pfd.DGAtOwner(func() { fd = syscall.DGHandOver(f.pfd.Sysfd) })
	return uintptr(fd)
}

// dgKeepForChild keeps what dgFdForChild returns valid, even if the file's member is lost.
func (f *File) dgKeepForChild() (release func()) {
	if f == nil || !dgIsOfHome(f.pfd.Sysfd) {
		return func() {}
	}
	return syscall.DGKeepOpen(f.pfd.Sysfd)
}

// dgOwner returns the process that has started or found p, or 0 for this one.
func (p *Process) dgOwner() uint32 { return member.OwnerIfElsewhere(unsafe.Pointer(p)) }

func dgCallForChild(owner uint32, f func()) { member.Call(owner, "use of a child process", f) }

func (p *Process) dgBeforeSignal() {
	if p.Pid != Getpid() {
		member.Effect("sent a signal")
	}
}

// dgForgetChild follows Wait.
func dgForgetChild(pid int) {
	if pid > 0 {
		member.Released(-pid)
	}
}

// dgBeforeNewFile notes that the program knows the number of a descriptor, whatever becomes of its File.
func dgBeforeNewFile(fd uintptr) {
	if runtime.DGInMember() && runtime.DGCheckDescriptor != nil {
		runtime.DGCheckDescriptor(syscall.SYS_FCNTL, fd, 0)
	}
	member.Pin(int(fd))
}

// dgBeforeChild lets the message of a loss name the child, and not the first of its pipes. A member that is apart
// may yet send the goroutine to home.
func dgBeforeChild() {
	if !member.Apart {
		member.Effect("started a child process")
	}
}

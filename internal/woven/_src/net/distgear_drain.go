package net

// This file knows the sockets of a copy whose shutdown is its own, and takes the clients away from them when
// copies/shutdown.go says so. The program still has each descriptor, and closes it as ever.

import (
	"errors"
	"internal/distgear/copies"
	"runtime"
	"sync"
	"syscall"
	"unsafe"
)

// How far the copy has drained. 0 means that it serves.
const (
	dgAcceptsNoMore = iota + 1
	dgReadsNoMore
	dgHasHungUp
)

type dgSocketKind uint8

const (
	dgOfListener dgSocketKind = iota
	dgOfClient
	dgOfDatagrams
)

// A dgSocket does not point to its netFD, whose finalizer must still close a socket that the program has dropped.
type dgSocket struct {
	address uintptr
	kind    dgSocketKind
	family  int
}

// dgSockets has the open sockets by their descriptors. One leaves it before its descriptor is closed.
var dgSockets struct {
	mu    sync.Mutex
	open  map[int]dgSocket
	phase int

	// cut has the descriptors of the clients whose input the drain has ended.
	cut map[int]bool

	afterHangUp []func()
}

func init() {
	if runtime.DGOwnsShutdown {
		dgSockets.open, dgSockets.cut = map[int]dgSocket{}, map[int]bool{}
		copies.Clients.StopAccepting = func() { dgLeaveListenersToLauncher(); dgDrain(dgAcceptsNoMore) }
		copies.Clients.EndInput = func() { dgDrain(dgReadsNoMore) }
		copies.Clients.HangUp = dgHangUp
	}
}

func dgDrain(phase int) {
	dgSockets.mu.Lock()
	defer dgSockets.mu.Unlock()

	dgSockets.phase = phase
	for descriptor, s := range dgSockets.open {
		s.drain(descriptor, phase)
	}
}

func dgHangUp() {
	dgDrain(dgHasHungUp)
	for _, f := range dgSockets.afterHangUp { // it is constant from that phase on
		f()
	}
}

// DGDelayUntilHangUp reports whether the copy has ended the input of its clients, and has yet to hang up. If so, it will call
// f after that.
func DGDelayUntilHangUp(f func()) bool {
	if !runtime.DGIsDraining() {
		return false
	}

	dgSockets.mu.Lock()
	defer dgSockets.mu.Unlock()
	if dgSockets.phase != dgReadsNoMore {
		return false
	}
	dgSockets.afterHangUp = append(dgSockets.afterHangUp, f)
	return true
}

// drain ignores errors, since the client may be gone already.
func (s dgSocket) drain(descriptor, phase int) {
	switch {
	case s.kind == dgOfListener && phase >= dgAcceptsNoMore:
		dgReplace(descriptor, syscall.AF_UNIX, syscall.SOCK_STREAM)
	case s.kind == dgOfDatagrams && phase >= dgHasHungUp:
		dgReplace(descriptor, s.family, syscall.SOCK_DGRAM) // the shutdown code may still send with it
	case s.kind == dgOfClient && phase == dgReadsNoMore && !dgMayBeUpload(descriptor):
		dgNoteCut(descriptor)
		_ = syscall.Shutdown(descriptor, syscall.SHUT_RD)
	case s.kind == dgOfClient && phase == dgHasHungUp:
		dgNoteCut(descriptor)
		dgReset(descriptor)
	default:
		return
	}

	if s.kind != dgOfClient {
		delete(dgSockets.open, descriptor)
	}
}

// dgNoteCut precedes a shutdown, after which the end of the input looks like the client's own.
func dgNoteCut(descriptor int) {
	if !dgHasEndedInput(descriptor) {
		dgSockets.cut[descriptor] = true
	}
}

func (fd *netFD) dgIsCut() bool {
	dgSockets.mu.Lock()
	defer dgSockets.mu.Unlock()
	return dgSockets.cut[fd.pfd.Sysfd]
}

// dgReset aborts a connection, and keeps its descriptor open. The program has not finished with it, and a client could take
// a clean end for that of a whole response.
func dgReset(descriptor int) {
	nowhere := syscall.RawSockaddr{Family: syscall.AF_UNSPEC}
	_, _, _ = syscall.RawSyscall(syscall.SYS_CONNECT, uintptr(descriptor), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere))

	// A Unix socket has no reset.
	_ = syscall.Shutdown(descriptor, syscall.SHUT_RDWR)
}

// dgReplace closes a socket, and gives its descriptor to a new one that no client knows. A shutdown of a listener would also
// end it for the launcher or the service manager that shares it.
func dgReplace(descriptor, family, kind int) {
	idle, err := syscall.Socket(family, kind|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err == nil {
		_ = syscall.Dup3(idle, descriptor, syscall.O_CLOEXEC)
		_ = syscall.Close(idle)
	}
}

// dgRegister lists a socket, unless it is closed or another copy's.
func (fd *netFD) dgRegister(kind dgSocketKind) {
	_ = fd.pfd.RawControl(func(descriptor uintptr) {
		dgSockets.mu.Lock()
		defer dgSockets.mu.Unlock()

		s := dgSocket{uintptr(unsafe.Pointer(fd)), kind, fd.family}
		if dgSockets.open[int(descriptor)] != s {
			dgSockets.open[int(descriptor)] = s
			s.drain(int(descriptor), dgSockets.phase)
		}
	})
}

// dgBeforeClose compares addresses, since the netFD of another copy may have the number of any descriptor.
func (fd *netFD) dgBeforeClose() {
	fd.dgForgetForwarded()
	fd.dgDelayEnd()
	if !runtime.DGOwnsShutdown {
		return
	}

	dgSockets.mu.Lock()
	defer dgSockets.mu.Unlock()
	if dgSockets.open[fd.pfd.Sysfd].address == uintptr(unsafe.Pointer(fd)) {
		delete(dgSockets.open, fd.pfd.Sysfd)
		delete(dgSockets.cut, fd.pfd.Sysfd)
		fd.dgNoteData(false)
	}
}

// dgAcceptUnlessDraining is accept. While the copy drains, it waits as if no client came.
func (fd *netFD) dgAcceptUnlessDraining() (accepted *netFD, err error) {
	if !runtime.DGOwnsShutdown {
		return fd.dgAccept()
	}

	runtime.DGEndWork()
	fd.dgRegister(dgOfListener)
	if accepted, err = fd.dgAccept(); accepted != nil {
		runtime.DGNoteClient()
		accepted.dgRegister(dgOfClient)
		return accepted, nil
	}

	// The descriptor is no listener's any more.
	if runtime.DGIsDraining() && errors.Is(err, syscall.EINVAL) {
		err = fd.pfd.RawRead(func(uintptr) bool { return false }) // it returns at a deadline, or when the listener is closed
	}
	dgNoteIfClosed(err)
	return nil, err
}

// dgNoteIfClosed follows a wait for clients. A closed socket is how a server's main function often learns of the signal.
func dgNoteIfClosed(err error) {
	if err == ErrClosed {
		runtime.DGSetShutsDown(true)
	}
}

// dgBeforeRead reports whether a read is one from a client, which runtime.DGEndReadingClient must follow.
func (fd *netFD) dgBeforeRead() bool {
	if runtime.DGIsCopy {
		runtime.DGBeforeRead(fd.isConnected)
	}
	if runtime.DGIsCopy && !fd.isConnected {
		runtime.DGNoteRequest()
	}

	switch {
	case !runtime.DGOwnsShutdown:
		return false
	case fd.isConnected:
		runtime.DGNoteInput()
		return false
	}
	runtime.DGBeginReadingClient()
	return true
}

// dgBeforeReadingDatagram is to a server of datagrams what accept is to others.
func (fd *netFD) dgBeforeReadingDatagram() {
	if runtime.DGIsCopy && !fd.isConnected {
		runtime.DGNoteRequest()
	}
	if runtime.DGOwnsShutdown && !fd.isConnected {
		runtime.DGEndWork()
		fd.dgRegister(dgOfDatagrams)
	}
}

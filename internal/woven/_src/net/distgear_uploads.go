package net

// This file keeps a drain from completing an upload whose end is that of its connection.
//
// A drain ends the input of clients, which reads as EOF. An error for all would be simpler, but some servers remove a
// client only after EOF.

import (
	"io"
	"runtime"
	"syscall"
	"unsafe"
)

// dgTCPInfo is the kernel's tcp_info, of which package syscall has only the beginning.
type dgTCPInfo struct {
	state                          uint8
	_                              [151]byte
	segmentsReceived, segmentsSent uint32 // with data
}

const dgEstablished = 1

// dgTCPInfoOf returns zeroes for any other socket.
func dgTCPInfoOf(descriptor int) (info dgTCPInfo) {
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = syscall.RawSyscall6(syscall.SYS_GETSOCKOPT, uintptr(descriptor), syscall.IPPROTO_TCP, syscall.TCP_INFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info
}

// dgMayBeUpload reports whether a connection has carried data from the client, and none to it. The drain then leaves its
// input open until the hang-up resets it.
func dgMayBeUpload(descriptor int) bool {
	info := dgTCPInfoOf(descriptor)
	return info.segmentsReceived > 0 && info.segmentsSent == 0
}

// dgErrorOfRead replaces an EOF that the client has not sent, if the caller would report it as success.
func (fd *netFD) dgErrorOfRead(err error) error {
	if err != io.EOF || !runtime.DGIsDraining() || dgTCPInfoOf(fd.pfd.Sysfd).state != dgEstablished {
		return err
	}

	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		switch frame, more = frames.Next(); frame.Function {
		case "io.ReadAll", "io.copyBuffer", "bytes.(*Buffer).ReadFrom":
			return syscall.ECONNRESET
		}
	}
	return err
}

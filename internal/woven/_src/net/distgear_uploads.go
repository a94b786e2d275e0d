package net

// This file keeps a drain from completing an upload whose end is that of its connection.
//
// A drain ends the input of clients, which reads as EOF. An error for all would be simpler, but some servers remove a
// client only after EOF.

import (
	"internal/distgear/copies"
	"io"
	"runtime"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// dgTCPInfo is the kernel's tcp_info, of which package syscall has only the beginning.
type dgTCPInfo struct {
	_                              [152]byte
	segmentsReceived, segmentsSent uint32 // with data
}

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

// dgHasEndedInput reports whether the client itself has ended its input.
func dgHasEndedInput(descriptor int) bool {
	const pollPeerEnd = 0x2000 // POLLRDHUP
	request := struct {
		descriptor     int32
		events, result int16
	}{descriptor: int32(descriptor), events: pollPeerEnd}
	var noWait syscall.Timespec
	_, _, _ = syscall.RawSyscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	return request.result&pollPeerEnd != 0
}

// dgUnanswered has a bit for each descriptor whose latest data came from the peer. It is no field of netFD, since that may be
// a part of the state.
var dgUnanswered [1 << 15]atomic.Uint32

func (fd *netFD) dgBitInUnanswered() (word *atomic.Uint32, bit uint32) {
	descriptor := uint(fd.pfd.Sysfd)
	return &dgUnanswered[descriptor/32%uint(len(dgUnanswered))], 1 << (descriptor % 32)
}

func (fd *netFD) dgNoteData(isFromPeer bool) {
	if !runtime.DGOwnsShutdown {
		return
	}
	if word, bit := fd.dgBitInUnanswered(); isFromPeer {
		word.Or(bit)
	} else {
		word.And(^bit)
	}
}

// dgErrorOfRead replaces an EOF that the client has not sent, if the caller would report it as success. It reports one that
// any other caller may take for the end of a message.
func (fd *netFD) dgErrorOfRead(n int, err error) error {
	if n > 0 {
		fd.dgNoteData(true)
	}
	if err != io.EOF || !runtime.DGIsDraining() || !fd.dgIsCut() {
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

	if word, bit := fd.dgBitInUnanswered(); word.Load()&bit != 0 {
		copies.WarnOfCutInput()
	}
	return err
}

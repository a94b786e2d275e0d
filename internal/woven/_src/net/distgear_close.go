package net

import (
	"internal/distgear/copies"
	"internal/poll"
	"runtime"
	"syscall"
)

// dgDelayEnd precedes Close. The end of a connection tells the peer that the server is done with it, so a copy keeps a
// second descriptor open until the hub has its finished changes.
//
// To wait in Close, as Write does, would split a turn that closes a connection and then removes it from the state.
func (fd *netFD) dgDelayEnd() {
	if !runtime.DGIsCopy || fd.sotype != syscall.SOCK_STREAM || fd.raddr == nil || !copies.HasUnconfirmedChanges() {
		return
	}

	kept := -1
	_ = fd.pfd.RawControl(func(descriptor uintptr) { // it fails for a connection that has ended already
		// With SO_LINGER, the last close is a reset, which promises nothing, or it blocks.
		if lingers, _ := syscall.GetsockoptInt(int(descriptor), syscall.SOL_SOCKET, syscall.SO_LINGER); lingers == 0 {
			kept, _, _ = poll.DupCloseOnExec(int(descriptor))
		}
	})
	if kept >= 0 {
		copies.AfterConfirmation(func() { syscall.RawSyscall6Native(syscall.SYS_CLOSE, uintptr(kept), 0, 0, 0, 0, 0) })
	}
}

package net

// What yields a new descriptor runs in the process that has the socket, and the result stays there.

import (
	"internal/distgear/member"
	"os"
)

func (fd *netFD) accept() (accepted *netFD, err error) {
	member.AtAccept(false)
	fd.pfd.DGAtOwner(func() { accepted, err = fd.acceptNative() })
	member.AtAccept(err == nil)
	return accepted, err
}

func dgBeforeSendingDatagram() { member.BeforeSendingDatagram() }

func dgAfterReadingDatagram(err error) {
	if err == nil {
		member.AfterReceivingDatagram()
	}
}

func (fd *netFD) dup() (file *os.File, err error) {
	fd.pfd.DGAtOwner(func() { file, err = fd.dupNative() })
	return file, err
}

// dgBeginDial precedes a dial, which may leave its sockets to other goroutines.
func dgBeginDial() { member.BeginEffect("used a socket") }

func dgEndDial() { member.EndEffect() }

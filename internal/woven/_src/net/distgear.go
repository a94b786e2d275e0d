package net

// What yields a new descriptor runs in the process that has the socket, and the result stays there.

import (
	"internal/distgear/copies"
	"internal/distgear/member"
	"os"
)

func (fd *netFD) accept() (accepted *netFD, err error) {
	copies.BeforeAccept()
	fd.pfd.DGAtOwner(func() { accepted, err = fd.dgAcceptUnlessDraining() })
	copies.AfterAccept(err == nil, err == ErrClosed)
	return accepted, err
}

func dgBeforeSendingDatagram() { copies.BeforeSendingDatagram() }

func dgAfterReadingDatagram(err error) {
	copies.AfterReceivingDatagram(err == nil, err == ErrClosed)
	dgNoteIfClosed(err)
}

func (fd *netFD) dup() (file *os.File, err error) {
	fd.pfd.DGAtOwner(func() { file, err = fd.dupNative() })
	return file, err
}

// dgBeginDial precedes a dial, which may leave its sockets to other goroutines.
func dgBeginDial() { member.BeginEffect("used a socket") }

func dgEndDial() { member.EndEffect() }

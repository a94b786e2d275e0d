package net

// This file has what the users of home's HTTP transports and databases need of this package.

import "internal/distgear/member"

// dgNoteListener lets a member know the ports on which it listens: its requests to those must not be made at home.
func (fd *netFD) dgNoteListener(isOpen bool) {
	if address, isTCP := fd.laddr.(*TCPAddr); isTCP {
		member.NoteListener(address.Port, isOpen)
	}
}

// dgBeforeSocket lets a goroutine go home that must not become unrecoverable.
func dgBeforeSocket() { member.BeforeObstacle("opened a socket") }

package net

// This file notices that the start-up of a copy calls its own server, as for a health check. The copy then does not wait
// for the start-up before it accepts: see copies/first_accept.go.

import (
	"internal/distgear/copies"
	"runtime"
	"sync"
)

// dgEarlyListeners has the addresses at which the copy has listened before its join.
var dgEarlyListeners struct {
	sync.Mutex
	addresses []Addr
}

// dgNoteEarlyListener follows the opening of a listener, which has no address if that has failed.
func (fd *netFD) dgNoteEarlyListener() { dgNoteEarlyAddress(fd.laddr) }

func dgNoteEarlyAddress(address Addr) {
	if runtime.DGAwaitsJoin.Load() && address != nil {
		dgEarlyListeners.Lock()
		dgEarlyListeners.addresses = append(dgEarlyListeners.addresses, address)
		dgEarlyListeners.Unlock()
	}
}

// dgBeforeConnecting precedes a dial to an address, which is nil for a socket that is only bound.
func dgBeforeConnecting(to sockaddr) {
	if !runtime.DGAwaitsJoin.Load() {
		return
	}

	dgEarlyListeners.Lock()
	defer dgEarlyListeners.Unlock()
	for _, listener := range dgEarlyListeners.addresses {
		if dgLeadsTo(to, listener) {
			copies.NoteDialToItself()
		}
	}
}

// dgLeadsTo leaves out the other addresses of this machine, since a server at port 443 mostly dials that port elsewhere.
func dgLeadsTo(dialled sockaddr, listener Addr) bool {
	switch to := dialled.(type) {
	case *TCPAddr:
		own, isTCP := listener.(*TCPAddr)
		return isTCP && to != nil && to.Port == own.Port && (to.isWildcard() || to.IP.IsLoopback() || to.IP.Equal(own.IP))
	case *UnixAddr:
		own, isUnix := listener.(*UnixAddr)
		return isUnix && to != nil && to.Name == own.Name
	}
	return false
}

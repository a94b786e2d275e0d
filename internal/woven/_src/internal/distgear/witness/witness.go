// Package witness finds out what changes in the private memory of a copy of a server. That is the state which the copy
// would lose. Package net starts it, and the launcher asks for each look: see protocol.EnvLooks.
//
// The first look walks from the variables and goroutines to all private objects, and sorts these into groups by their
// type and by the place that leads to them. For each field of each group it keeps one sum of hashes. Later looks only
// compute the sums again. So an object that a request makes and drops is never compared, and one that it keeps shows as
// a change of the older object that points to it.
//
// The program runs during a look, which stops it only to copy a few stacks at a time. That is safe because each object
// is read by the type in its tag, which never changes, and not by that of the pointer. A torn read can only make a place
// differ that is being changed anyway.
//
// The notes take one word for each object, and keep the objects alive.
//
// # Files
//
//   - witness.go: the requests of the launcher
//   - notes.go: the walk, the groups and their sums
//   - layouts.go: which parts of a type are compared, followed or left out
//   - places.go: the names of what is compared
//   - stacks.go: the variables of goroutines
package witness

import (
	"internal/byteorder"
	"internal/distgear/copies"
	"internal/distgear/protocol"
	"runtime"
	"syscall"
)

// DefaultRouter is set by package http to its DefaultServeMux. Package image lists no variable of the standard library
// in a copy.
var DefaultRouter any

// Start answers the launcher's requests from now on, if the launcher has given this process a socket for them.
func Start() {
	if socket := runtime.DGNumberSetting(protocol.EnvLooks); socket != 0 {
		syscall.CloseOnExec(socket)
		go serve(socket)
	}
}

// serve blocks a thread, because package poll would hold its answers back like those for a client.
func serve(socket int) {
	var taken *notes
	for request := make([]byte, 1); ; {
		if n, err := syscall.Read(socket, request); err == syscall.EINTR {
			continue
		} else if n <= 0 {
			return
		}

		var seen protocol.Sighting
		switch {
		case request[0] == protocol.LookFirst && copies.HasJoined():
			taken = takeNotes()
		case request[0] == protocol.LookAgain && taken != nil:
			seen.Changes = taken.compare()
		default:
			taken = nil
		}
		if taken != nil {
			seen.HasNotes, seen.Objects, seen.Bytes, seen.LongestPause = true, taken.objects, taken.bytes, uint64(taken.stacks.longestPause)
		}

		w := make(protocol.Writer, 4)
		w.Sighting(&seen)
		byteorder.LEPutUint32(w, uint32(len(w)-4))
		if !send(socket, w) {
			return
		}
	}
}

func send(socket int, b []byte) (ok bool) {
	for len(b) > 0 {
		n, err := syscall.SendmsgN(socket, b, nil, nil, syscall.MSG_NOSIGNAL)
		if err != nil && err != syscall.EINTR {
			return false
		}
		b = b[n:]
	}
	return true
}

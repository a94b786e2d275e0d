package sshhosts

import (
	"io"
	"time"

	"github.com/distgear/distgear/internal/program/sshconn"
)

// The kinds of frames between home's command and a guest that has the program. Both ends are the same executable,
// so these may change freely. A beat to home has the CPU time and the memory of the process.
const (
	kindStart   = sshconn.FirstOwnKind + iota // to the guest: a start, as JSON
	kindStream                                // both ways: the next bytes between the process and its hub
	kindCredit                                // both ways: creditFrames frames of the stream have been delivered
	kindChunks                                // both ways: the next bytes on the process's second socket; none at their end
	kindOutput                                // to home: from the process's real standard error
	kindStdout                                // to home: from the process's real standard output
	kindDrained                               // to home: the process has closed its link
	kindLeave                                 // to home: the process is to be asked to leave
	kindLeft                                  // to home: the process has exited with code 0
	kindEnd                                   // to home: the process ends the program; the exit code, and the text
	kindGone                                  // to home, last: the process has exited, or has never started
)

// A start tells a guest how to run its member.
type start struct {
	Number  uint32
	Name    string // of the program
	Process string // the name of the process
	Grace   time.Duration
}

// sendChunks sends what it reads from a second socket, and then its end.
func sendChunks(w *sshconn.Wire, r io.Reader) {
	w.SendAll(kindChunks, r, func() {})
	_ = w.Send(kindChunks, nil) // the receiver notices a broken wire
}

// deliverChunks passes on a frame of kindChunks. It needs no window, since the reader is waiting for it.
func deliverChunks(to io.WriteCloser, data []byte) {
	if len(data) == 0 {
		_ = to.Close()
		return
	}
	_, _ = to.Write(data) // it fails only if the member is gone
}

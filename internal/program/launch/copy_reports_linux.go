package launch

// This file tells the link of a copy what operators are to see of its process.

import (
	"syscall"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// reportEnd follows the exit of a copy.
func (c *copyProcess) reportEnd() {
	if c.reported == nil {
		return
	}

	var signal, cause string
	if c.status.Signaled() {
		signal = c.status.Signal().String()
	}
	if reason := c.killedFor.Load(); reason != nil && signal != "" {
		cause = "it " + *reason
	} else if c.linkErr != nil && c.exitCode() != 0 {
		cause = c.linkErr.Error()
	}

	// A server without a handler dies of the signal that asks it to end, and many a server exits with code 1 after that.
	code := c.exitCode()
	endedWell := code == 0 || code == exitBySignal+int(syscall.SIGTERM) || code == exitBySignal+int(syscall.SIGINT)
	c.reported.CopyEnded(code, signal, cause, endedWell, signal != "" || code == protocol.ExitFatal)
}

// reportStop follows a signal that asks a copy to end.
func (c *copyProcess) reportStop() {
	if c.reported != nil {
		c.reported.CopyStops()
	}
}

package launch

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A CopiedOutput passes on what members, and their child processes, write to a real standard stream. They write
// into a pipe and never learn of a failure, so the exit code has to report it. Any goroutine may use it.
type CopiedOutput struct {
	To io.Writer

	failure atomic.Pointer[error] // the first
}

// Write implements io.Writer.
func (c *CopiedOutput) Write(b []byte) (int, error) {
	n, err := c.To.Write(b)
	if err != nil {
		c.failure.CompareAndSwap(nil, &err)
	}
	return n, err
}

// Err returns the error of the first write that has failed, or nil.
func (c *CopiedOutput) Err() error {
	if failure := c.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// ExitCode is for standard error. It returns the code for a run that has ended with the given one. If output is
// lost, it tries to say so, and does not return 0.
func (c *CopiedOutput) ExitCode(exit int) int {
	failure := c.Err()
	if failure == nil || exit != 0 {
		return exit
	}

	_, _ = fmt.Fprintf(c.To, "distgear: standard error lacks what a member has written: %v; remove the cause and run the program again\n", failure)
	return protocol.ExitFatal
}

package programs

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/program/relay"
)

// An attemptConn is the link of a process during one attempt to attach it. It stays open for another
// attempt if the relay closes it after a refusal.
type attemptConn struct {
	net.Conn

	hasSpoken atomic.Bool // the process has sent something

	mu             sync.Mutex
	mayClose, shut bool
}

// Read implements net.Conn.
func (c *attemptConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.hasSpoken.Store(true)
	}
	return n, err
}

// Close implements net.Conn.
func (c *attemptConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.shut = true; c.mayClose {
		return c.Conn.Close()
	}
	return nil
}

func (c *attemptConn) admitted() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.mayClose = true; c.shut {
		_ = c.Conn.Close() // the relay has ignored the error too
	}
}

// A workerLink is the link of a standing worker's member.
type workerLink struct {
	*relay.Process

	conn *attemptConn
}

// End implements launch.Link. A process that exits before its runtime has spoken, as for want of a C
// library, is a fault of this machine and not of the program.
func (l workerLink) End(code int, text string) {
	if l.conn.hasSpoken.Load() {
		l.Process.End(code, text)
	} else {
		l.Lost()
	}
}

package programs

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/program/launch"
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

// An attachment is the link of a process to a run whose coordinator is elsewhere: at the hub, or in the launcher of a direct run.
type attachment interface {
	launch.Link

	HasSpoken() bool // the process has sent something

	// These are as in relay.Process.
	Err() error
	Result() (code int, text string)
	Close()
}

// relayed is the attachment to a run at the hub.
type relayed struct {
	*relay.Process

	conn *attemptConn
}

// HasSpoken implements attachment.
func (r relayed) HasSpoken() bool { return r.conn.hasSpoken.Load() }

// linkOf returns what the launcher uses of an attachment. The launcher looks for further methods of a relay, so the link of a
// worker's member embeds the concrete type.
func linkOf(p attachment, forWorker bool) launch.Link {
	if !forWorker {
		return p
	}
	if r, ok := p.(relayed); ok {
		return relayedWorkerLink{r}
	}
	return workerLink{p}
}

type (
	relayedWorkerLink struct{ relayed }
	workerLink        struct{ attachment }
)

// End implements launch.Link.
func (l relayedWorkerLink) End(code int, text string) { workerLink{l.relayed}.End(code, text) }

// End implements launch.Link. A process that exits before its runtime has spoken, as for want of a C
// library, is a fault of this machine and not of the program.
func (l workerLink) End(code int, text string) {
	if l.HasSpoken() {
		l.attachment.End(code, text)
	} else {
		l.Lost()
	}
}

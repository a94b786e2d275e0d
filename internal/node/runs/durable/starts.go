package durable

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The ledger leases a node at most taskqueue.StartWindow runs beyond those that the node has confirmed as started. So
// a burst waits at the hub, where events take turns, and not in this node's scheduler, where they do not.

// startsPerConfirmation is how many starts one operation confirms. Fewer need no timer: they leave most of the window
// open, so further runs arrive and fill the list.
const startsPerConfirmation = taskqueue.StartWindow / 8

// startList holds the starts that the node has not confirmed. Client.mu guards it.
type startList struct {
	n      int
	leases []byte
}

// confirmStart is called on a run's goroutine before anything that may block.
func (c *Client) confirmStart(l taskqueue.Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.starts.leases = taskqueue.AppendLease(c.starts.leases, l)
	c.starts.n++
	if c.starts.n == startsPerConfirmation {
		c.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsConfirmStarts, Val: c.starts.leases})
		c.starts = startList{}
	}
}

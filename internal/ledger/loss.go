package ledger

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// MaxLoss is how many operations a Loss names.
const MaxLoss = 64

// Loss is a session that was lost, with its operations of unknown outcome.
type Loss struct {
	Session     machine.Session
	Unconfirmed []string // the oldest first, as `counter add of "n"`; at most MaxLoss
	More        int      // how many more there are

	// WithinLease says that the hub did not know the session any more although its lease still held by this
	// machine's clock. Others may have had its locks meanwhile.
	WithinLease bool

	// ByHub says that a hub has ended the session, or lacks its history. Otherwise the client has given up.
	ByHub bool
}

// Loss returns the last session that was lost; zero if none was.
func (c *Client) Loss() Loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loss
}

// lossOf returns the operations of a session that the ledger has not confirmed,
// without those that change nothing for others. It is called with mu held.
func (c *Client) lossOf(s *session) Loss {
	loss := Loss{Session: s.id, WithinLease: c.now() < s.leaseEnd, ByHub: c.now() < c.givesUpAt(s)}
	var op proto.Op
	for i := range s.unconfirmed {
		b := &s.unconfirmed[i]
		e := proto.EntryWithOps(b.ops)
		for n := b.first; e.Next(&op); n++ {
			if n <= s.applied || op.Verb == proto.VerbOpen || op.Verb == proto.VerbAbandon || op.Verb == proto.VerbClose {
				continue
			}
			if len(loss.Unconfirmed) == MaxLoss {
				loss.More++
				continue
			}
			loss.Unconfirmed = append(loss.Unconfirmed, fmt.Sprintf("%v of %q", op.Verb, c.objectName(op.Handle)))
		}
	}
	return loss
}

// objectName returns the name that users gave an object; empty if it is closed.
func (c *Client) objectName(handle uint64) string {
	o := c.objectByHandle(handle)
	if o == nil {
		return ""
	}
	name, _ := proto.DisplayName(o.kind, o.name)
	return name
}

package ledger

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
)

// A Lease is the time for which the hub will not end a session.
type Lease struct {
	Asked time.Time // when the entry was sent that the hub has confirmed last
	Ends  time.Time
}

// Lease returns the lease of a session with a hub. It is zero if the session is over.
func (c *Client) Lease(of machine.Session) Lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.session
	if s == nil || s.id != of || !s.isLive() {
		return Lease{}
	}

	at := func(ms int64) time.Time { return c.start.Add(time.Duration(ms) * time.Millisecond) }
	return Lease{Asked: at(s.leaseEnd - s.leaseAfter(0)), Ends: at(s.leaseEnd)}
}

// EndPatience makes the client give up a session with its lease from now on, as without Config.Patience.
func (c *Client) EndPatience() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.patience = 0
	c.wakeKeeper()
}

// Unconfirmed returns for how long the log has stored nothing that the current session has sent.
func (c *Client) Unconfirmed() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil || c.session.awaitedSince == 0 {
		return 0
	}
	return time.Duration(c.now()-c.session.awaitedSince) * time.Millisecond
}

// AllConfirmed reports whether the hub has confirmed all operations of a session.
func (c *Client) AllConfirmed(of machine.Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.session
	return s != nil && s.id == of && s.applied == s.lastOp
}

// EndSession ends the session of a client that has died, and waits until the hub confirms that.
// Nothing may use any more what the session holds.
func EndSession(ctx context.Context, conn *broker.Conn, prefix string, id machine.Session) error {
	wait, confirm := context.WithCancel(ctx)
	defer confirm()
	stop, err := conn.Subscribe(FrameSubject(prefix, id), func(data []byte) {
		if f, err := proto.ParseFrame(data); err == nil && f.Type == proto.FrameOver {
			confirm()
		}
	})
	if err != nil {
		return err
	}
	defer stop()

	for {
		// If the session is over already, only the second entry gets an answer.
		for _, kind := range []proto.EntryType{proto.EntryExpire, proto.EntryOps} {
			_ = conn.Publish(EntrySubject(prefix), proto.AppendEntry(nil, &proto.Entry{Type: kind, Session: id, First: 1})) // it is repeated
		}
		select {
		case <-wait.Done():
			return context.Cause(ctx)
		case <-time.After(resendAfter):
		}
	}
}

package ledger

import (
	"cmp"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// maxUnconfirmed is how many bytes of operations may be unconfirmed before Start
// returns ErrOverloaded.
const maxUnconfirmed = 64 << 20

// Start sends operations, one right after the other, and returns the number of
// the last one. It does not wait.
//
// The outputs of the last operation go to r; with a nil r it has none. Start sets
// the Req of the operations. If of is not 0 and not the current session, Start
// returns ErrLost.
//
// An error means that nothing was done, and r is not called. With a nil r, Start
// never returns ErrOverloaded: releases, cancelled waits and ended subscriptions
// (Object.EndRequest) are always accepted while the session lasts.
func (c *Client) Start(of machine.Session, r Receiver, ops ...proto.Op) (uint64, error) {
	return c.startFor(nil, of, r, ops)
}

// startFor is Start for an object, which may be nil. It returns ErrGone if the
// object was closed.
func (c *Client) startFor(o *Object, of machine.Session, r Receiver, ops []proto.Op) (uint64, error) {
	if c.alone != nil {
		return c.alone.start(c, o, of, r, ops)
	}
	size := 0
	for i := range ops {
		size += proto.OpSizeBound(&ops[i])
	}
	if size > MaxOpSize {
		return 0, ErrTooLarge
	}

	c.mu.Lock()
	s := c.session
	var err error
	switch {
	case c.closed, c.settling.Load() && !alwaysAccepted(r):
		err = ErrClosed
	case s == nil || !s.isLive() || of != 0 && of != s.id:
		err = ErrLost
	case s.unconfirmedBytes+size > maxUnconfirmed && !alwaysAccepted(r):
		err = ErrOverloaded
	case !o.admit(of, ops):
		err = ErrGone
	}
	if err != nil {
		c.mu.Unlock()
		return 0, err
	}

	if s.unconfirmedBytes == 0 {
		s.progressAt = c.now()
		c.wakeKeeper()
	}
	for i := range ops {
		op := &ops[i]
		s.lastOp++
		op.Req = 0
		if r != nil && i == len(ops)-1 {
			op.Req = s.lastOp
			s.receivers[s.lastOp] = r
		}
		s.append(op)
	}
	number, flush := s.lastOp, s.hasUnpublished()
	c.mu.Unlock()

	if flush {
		c.wakeFlusher()
	}
	return number, nil
}

// alwaysAccepted reports whether operations with this receiver give something
// back. The ledger would keep it for ever if they were refused.
func alwaysAccepted(r Receiver) bool {
	switch r := r.(type) {
	case nil, *requestEnd, *handleClose, itemReturn:
		return true
	case *call:
		return r.mode == returning || r.mode == confirming
	}
	return false
}

// wakeFlusher has the flusher look for something to publish.
func (c *Client) wakeFlusher() {
	select {
	case c.flush <- struct{}{}:
	default:
	}
}

// flusher publishes entries until the client is closed. Operations that are
// started meanwhile go together in the next entry: that is why it yields to other
// goroutines before and after (Gather, Settle).
func (c *Client) flusher() {
	var buf []byte
	size := c.unconfirmedSize // one method value for all calls
	for {
		select {
		case <-c.flush:
		case <-c.quit:
			return
		}

		c.cfg.Conn.Gather(size)
		for {
			var more bool
			if buf, more = c.nextEntry(buf[:0]); len(buf) > 0 {
				_ = c.cfg.Conn.Publish(EntrySubject(c.cfg.Prefix), buf) // the keeper sends a lost entry again
			}
			if !more {
				break
			}
		}
		c.cfg.Conn.Settle()
	}
}

// unconfirmedSize returns the size of the unconfirmed operations.
func (c *Client) unconfirmedSize() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return 0
	}
	return c.session.unconfirmedBytes
}

// nextEntry appends the next entry to buf, if there is one to publish, and
// reports whether another may follow.
func (c *Client) nextEntry(buf []byte) (entry []byte, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.session
	if s == nil || s.lost {
		return buf, false
	}
	now := c.now()
	if !s.open {
		return c.openingEntry(buf, s, now), false
	}

	hasOps := s.hasUnpublished()
	if !hasOps && !s.askMissing && !s.renew {
		return buf, false
	}

	e := proto.Entry{Type: proto.EntryOps, Session: s.id, Stamp: uint64(now), Ack: s.received, First: s.lastOp + 1}
	if s.askMissing { // with the first entry: a busy session always has another one to publish
		e.Type, s.askMissing = proto.EntryResend, false
	}
	if hasOps {
		b := &s.unconfirmed[s.published]
		s.published++
		e.First = b.first
		buf = append(proto.AppendEntry(buf, &e), b.ops...)
	} else {
		buf = proto.AppendEntry(buf, &e)
	}
	s.renew, s.publishedAt, s.acked, s.unackedBytes = false, now, s.received, 0
	s.awaitedSince = cmp.Or(s.awaitedSince, now)

	// Any entry may be the first that a restored hub gets, so each says what the log must have.
	return proto.AppendStored(buf, s.stored), s.hasUnpublished()
}

// openingEntry appends the entry that opens a session, unless it was published
// and need not be published again yet. It is called with mu held.
func (c *Client) openingEntry(buf []byte, s *session, now int64) []byte {
	if !s.renew && s.publishedAt != 0 {
		return buf
	}
	s.renew, s.publishedAt = false, now
	return proto.AppendEntry(buf, &proto.Entry{
		Type: proto.EntryOpen, Session: s.id, Stamp: uint64(now),
		TTL: uint64(s.ttl.Milliseconds()), Name: []byte(c.cfg.Name), KnowsFull: true,
	})
}

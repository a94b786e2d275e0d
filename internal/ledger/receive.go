package ledger

import (
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// Outputs that were delivered are acknowledged with the next entry. A session that
// only listens publishes an entry for that after so many outputs, or so many bytes
// of frames: the hub keeps them until then.
const (
	ackOutputs = 1 << 10
	ackBytes   = 1 << 20
)

// askPause is how many ms a session waits, after it has asked for missing outputs,
// before a frame with another gap makes it ask again.
const askPause = 50

// receive handles a frame for a session. The connection's goroutine calls it.
func (c *Client) receive(s *session, data []byte) {
	f, err := proto.ParseFrame(data)
	if err != nil {
		c.cfg.Logger.Warn("dropped a malformed message of the ledger; does the hub have another version?", "bytes", len(data))
		return
	}

	c.mu.Lock()
	if s != c.session || s.lost {
		c.mu.Unlock()
		return
	}
	switch f.Type {
	case proto.FrameOver:
		wasOpen := s.open // else the hub does not know the session yet
		c.mu.Unlock()
		if wasOpen {
			c.lose(s, "the hub ended it, or was restored or started empty", true)
		}
		return
	case proto.FrameAnswer:
		r := c.reads[f.Stamp]
		c.mu.Unlock()
		if r != nil {
			r.handleAnswer(&f)
		}
		return
	}

	if f.Epoch != 0 && f.Applied < s.applied { // without an epoch, the frame does not come from the log
		// An earlier writer's frame may be late. A later writer that lacks what was confirmed has
		// another history. Neither may renew the lease.
		restored := f.Epoch > s.epoch
		c.mu.Unlock()
		if restored {
			c.lose(s, "the hub lacks operations that it had confirmed: it was restored from a backup", false)
		}
		return
	}

	opens := !s.open && !f.Full // the hub reports a full disk also to a session that it has not opened
	s.open = s.open || opens
	c.updateSession(s, &f)
	missing := s.noteOutputs(&f, c.now())
	flush := s.askMissing || s.hasUnpublished()
	opened := c.opened
	c.mu.Unlock()

	if opens {
		close(opened)
	}
	if !missing {
		c.deliver(s, &f)
	}

	c.mu.Lock()
	if c.dozing && !c.isIdle() {
		c.wakeKeeper()
	}
	s.unackedBytes += len(data)
	if s.received-s.acked > ackOutputs || s.unackedBytes > ackBytes {
		s.renew, flush = true, true
	}
	c.mu.Unlock()
	if flush {
		c.wakeFlusher()
	}
}

// updateSession records what the head of a frame says: the operations that were
// applied, the lease, the hub's disk and its writer. It is called with mu held.
func (c *Client) updateSession(s *session, f *proto.Frame) {
	c.noteDisk(s, f)
	now := c.now()

	// Only an entry with operations tells how long the ledger takes: it may
	// confirm mere renewals later.
	if f.Stamp > s.latencyStamp && f.Applied > s.applied {
		s.latencyStamp = f.Stamp
		c.latency.Store((now - int64(f.Stamp)) * int64(time.Millisecond))
	}

	// A hub that loads its log renews sessions that it does not know yet, and that may have expired.
	// Such a frame can prolong a lease, but must not revive one.
	if f.Stamp > 0 && (f.Epoch != 0 || f.Full || now < s.leaseEnd) {
		s.leaseEnd = max(s.leaseEnd, s.leaseAfter(int64(f.Stamp)))
	}
	if f.Epoch != 0 {
		s.noteStored(f.Stamp, now)
	}
	s.confirm(f.Applied, now)

	if f.Epoch > s.epoch {
		if s.epoch != 0 { // the writer before this one may have lost what it had received
			s.resend()
		}
		s.epoch = f.Epoch
	}
}

// noteOutputs records which outputs a frame announces, and reports whether there
// is a gap before them. Then the session asks for all that it has not received.
func (s *session) noteOutputs(f *proto.Frame, now int64) (missing bool) {
	s.latest = max(s.latest, f.First-1)
	missing = f.First > s.received+1
	if missing && now-s.missingAt >= askPause {
		s.askMissing, s.missingAt = true, now
	}
	return missing
}

// deliver passes the outputs of a frame to their receivers, without those that
// were delivered before.
func (c *Client) deliver(s *session, f *proto.Frame) {
	c.deliverMu.Lock()
	defer c.deliverMu.Unlock()
	var o proto.Output
	for n := f.First; f.Next(&o); n++ {
		c.mu.Lock()
		if n <= s.received || s.lost {
			c.mu.Unlock()
			continue
		}
		s.received = n
		r := s.receivers[o.Req]
		c.mu.Unlock()

		if o.Req == 0 {
			c.deliverEvent(&o)
			continue
		}
		if r != nil && r.Output(&o) {
			c.mu.Lock()
			delete(s.receivers, o.Req)
			c.mu.Unlock()
		}
	}
}

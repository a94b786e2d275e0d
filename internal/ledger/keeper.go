package ledger

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

const (
	// resendAfter is how long the ledger may take to confirm something before the
	// session repeats itself.
	resendAfter = 300 * time.Millisecond
	// workingRenewal is how often a session is renewed at least while its node
	// has workers for others.
	workingRenewal = 400 * time.Millisecond
	// diskFullRenewal is how often a session is renewed at least while the hub's
	// disk is full. The answer says whether it still is.
	diskFullRenewal = 250 * time.Millisecond
	// flusherDelay is how long the flusher usually takes at most to publish an entry.
	flusherDelay = 5 * time.Millisecond
)

// keeper looks after the session until the client is closed.
func (c *Client) keeper() {
	_ = c.begin() // without a connection, the next check tries again

	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(c.untilNextCheck())
		select {
		case <-timer.C:
			c.checkSession()
		case <-c.keeperWake:
		case <-c.quit:
			return
		}
	}
}

// untilNextCheck returns how long the keeper may sleep. With an idle session it
// dozes until the lease must be renewed or ends.
func (c *Client) untilNextCheck() time.Duration {
	usual := max(min(c.currentTTL()/20, 100*time.Millisecond), 5*time.Millisecond)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dozing = c.isIdle(); !c.dozing {
		return usual
	}

	s, now := c.session, c.now()
	published := s.publishedAt
	if s.renew { // the flusher is about to publish
		published = now + flusherDelay.Milliseconds()
	}
	due := min(published+c.renewalInterval(s).Milliseconds(), c.givesUpAt(s))
	return time.Duration(max(due-now, 1)) * time.Millisecond
}

// isIdle reports whether the session needs nothing but its renewals. It is called
// with mu held.
func (c *Client) isIdle() bool {
	s := c.session
	return s != nil && s.isLive() && len(s.unconfirmed) == 0 && s.received >= s.latest && s.fullAt == 0 && len(c.ended) == 0
}

// wakeKeeper ends the keeper's dozing. It is called with mu held.
func (c *Client) wakeKeeper() {
	if c.dozing {
		c.dozing = false
		select {
		case c.keeperWake <- struct{}{}:
		default:
		}
	}
}

// currentTTL returns the time-to-live of the current session, or of the next one.
func (c *Client) currentTTL() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session != nil && !c.session.lost {
		return c.session.ttl
	}
	return time.Duration(c.ttl.Load())
}

// checkSession renews the lease, has the flusher repeat what was not confirmed or
// answered, and ends a session whose lease has ended. Without a session it begins
// one.
func (c *Client) checkSession() {
	c.mu.Lock()
	s, now := c.session, c.now()
	if s == nil || s.lost {
		c.mu.Unlock()
		if s != nil {
			s.unsubscribe() // first, since a confined connection may lose the right to that subject
		}
		_ = c.begin() // the next check tries again
		return
	}

	if c.renewalDue(s, now) {
		s.renew = true
	}
	if s.resendDue(now) {
		s.resend()
		s.progressAt, s.resends = now, s.resends+1
	}
	if s.received < s.latest && now-s.missingAt >= resendAfter.Milliseconds() { // the question or its answer was lost
		s.askMissing, s.missingAt = true, now
	}
	lapsed := now >= c.givesUpAt(s)
	flush := s.renew || s.askMissing || s.hasUnpublished()
	expired := c.takeExpired(s, now)
	c.mu.Unlock()

	for _, id := range expired {
		c.sendExpire(id)
	}
	if lapsed {
		c.lose(s, "nothing was heard from the hub for too long", false)
	} else if flush {
		c.wakeFlusher()
	}
}

// givesUpAt returns when a session is lost unless the hub confirms an entry. It
// is called with mu held.
func (c *Client) givesUpAt(s *session) int64 {
	if !s.open {
		return s.leaseEnd
	}
	return s.leaseEnd + c.patience.Milliseconds()
}

// renewalDue reports whether a session must publish an entry now. It is called
// with mu held.
func (c *Client) renewalDue(s *session, now int64) bool {
	return now-s.publishedAt >= c.renewalInterval(s).Milliseconds()
}

// renewalInterval returns how often a session must publish an entry. It is called
// with mu held.
func (c *Client) renewalInterval(s *session) time.Duration {
	every := s.ttl / 5
	if !s.open {
		every = min(every, resendAfter)
	}
	if c.workers > 0 {
		every = min(every, workingRenewal)
	}
	if s.fullAt != 0 {
		every = min(every, diskFullRenewal)
	}
	return every
}

// resendDue reports whether the ledger has confirmed nothing for too long. The
// time doubles up to three times: a hub that cannot store is not helped by
// repetitions. While its disk is full, it would drop them.
func (s *session) resendDue(now int64) bool {
	const maxDoublings = 3
	if len(s.unconfirmed) == 0 || s.hasUnpublished() || s.fullAt != 0 {
		return false
	}
	return now-s.progressAt >= resendAfter.Milliseconds()<<min(s.resends, maxDoublings)
}

var errDown = errors.New("client: no connection")

// begin begins the next session. An error means that there is no connection.
func (c *Client) begin() error {
	if !c.cfg.Conn.Up() {
		return errDown // Subscribe would wait for seconds
	}

	// Wait until lose has notified all receivers: one that starts an operation in
	// the next session would otherwise take the notice for that operation.
	var last machine.Session
	c.deliverMu.Lock()
	c.mu.Lock()
	if c.session != nil {
		last = c.session.id
	}
	c.mu.Unlock()
	c.deliverMu.Unlock()

	s := &session{
		id:        newSessionID(time.Now(), rand.Uint32(), last),
		ttl:       time.Duration(c.ttl.Load()),
		receivers: map[uint64]Receiver{},
	}
	if c.cfg.Conn.Confined() {
		id, ok := c.cfg.Conn.NextSession()
		if !ok {
			return errDown
		}
		s.id = machine.Session(id)
	}

	s.leaseEnd = s.leaseAfter(c.now()) // it must be open by then
	unsubscribe, err := c.cfg.Conn.Subscribe(FrameSubject(c.cfg.Prefix, s.id), func(data []byte) { c.receive(s, data) })
	if err != nil {
		return err
	}
	s.unsubscribe = unsubscribe

	c.mu.Lock()
	c.session = s
	c.mu.Unlock()
	c.wakeFlusher()
	return nil
}

// lose ends a session and notifies its objects and receivers. The keeper begins
// another. endedByHub says that the hub knows.
func (c *Client) lose(s *session, why string, endedByHub bool) {
	c.deliverMu.Lock()
	defer c.deliverMu.Unlock()

	c.mu.Lock()
	if s.lost || c.session != s {
		c.mu.Unlock()
		return
	}
	s.lost = true
	c.wakeKeeper()
	wasOpen, receivers := s.open, s.receivers
	c.loss = c.lossOf(s)
	s.receivers, s.unconfirmed, s.published, s.unconfirmedBytes = nil, nil, 0, 0
	c.setDiskFull(s, 0)
	if wasOpen {
		c.opened = make(chan struct{})
	}
	if !endedByHub {
		c.ended = append(c.ended, endedSession{s.id, c.now() + s.ttl.Milliseconds()/8})
	}
	c.mu.Unlock()

	if wasOpen {
		c.cfg.Logger.Warn("the session with the ledger is lost: "+why, "session", uint64(s.id), "unconfirmed", len(receivers))
		c.notifyObjectsLost()
	}
	for _, r := range receivers {
		r.Lost()
	}
}

// endedSession is a session that has ended here, but maybe not at the hub. The
// hub is told when the whole time-to-live is over: goroutines that use what the
// session held have that long to stop. The hub itself may wait longer: a new
// writer gives each session its whole time-to-live again.
type endedSession struct {
	id       machine.Session
	expireAt int64 // when the hub may be told
}

// takeExpired removes and returns the ended sessions that the hub may be told of
// now, if the current session is open. It is called with mu held.
func (c *Client) takeExpired(current *session, now int64) (expired []machine.Session) {
	for current.open && len(c.ended) > 0 && now >= c.ended[0].expireAt {
		expired = append(expired, c.ended[0].id)
		c.ended = c.ended[1:]
	}
	return expired
}

// sendExpire tells the ledger that a session is over. It then frees what the
// session holds at once, and not after the time-to-live.
func (c *Client) sendExpire(id machine.Session) {
	_ = c.cfg.Conn.Publish(EntrySubject(c.cfg.Prefix), proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
}

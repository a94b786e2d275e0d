package membership

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// maxUnanswered is how many requests may be unanswered before the beater slows down. Each occupies
// a slot of the link until a hub is back and reports that the request never arrived.
const maxUnanswered = 16

// answer is the report for a join or a beat.
type answer struct {
	request  *request
	report   wire.Report
	received time.Time
}

// request is a join or a beat in flight.
type request struct {
	session     *Session
	sent        time.Time
	join        bool
	rejoin      bool       // the node had been admitted before this join
	incarnation uint64     // that a beat renews
	number      uint64     // of the join
	rev         uint64     // of the kinds sent with a join
	loads       *LoadQuery // sent with a beat
	viewVersion uint64     // when a beat was sent
	done        bool       // a final report has arrived
}

// Report implements transport.Receiver. It passes the report to beatLoop without blocking.
func (q *request) Report(r wire.Report) {
	// Only here is the answer still in order with the commands that the node receives.
	if s := q.session; q.rejoin && r.Outcome == wire.OK && !s.Valid(time.Now()) {
		s.cfg.Endpoint.BeginSession()
	}

	select {
	case q.session.answers <- answer{q, r, time.Now()}:
	default:
	}
}

// beater is the state of beatLoop, and belongs to that goroutine. It sends joins, with backoff,
// until one is granted. It then sends five beats per time-to-live, and each confirmed beat renews
// the lease. When the hub no longer has the session, the beater goes back to joining.
//
// It does not wait for an answer before it sends the next request, so answers may be stale. It
// ignores those for an earlier incarnation and those of a deposed hub.
type beater struct {
	session     *Session
	hub         uint64 // Stamp.Hub of the granted join
	term        uint64 // of the hub that answered last
	stored      int64  // the highest Stamp.Stored
	restored    bool   // the ledger has gone back, so the next join begins a new view
	incarnation uint64
	joined      bool // otherwise it asks to join
	unanswered  int  // requests without a final answer
	joins       uint64
	backoff     time.Duration // between joins
	refused     string        // the reason for the last refusal; cleared on admission
	state       members.State
	group       int       // see beatGroups
	omitKnown   bool      // the hub needs no view with the next join
	placesUntil time.Time // see placingFor
}

// beatLoop sends joins and beats and handles their answers, until the session is closed.
func (s *Session) beatLoop() {
	b := &beater{session: s, backoff: 50 * time.Millisecond, group: rand.IntN(beatGroups)}
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-s.ctx.Done():
			return
		case a := <-s.answers:
			if b.handleAnswer(a) {
				timer.Reset(0)
			}
			continue
		case <-s.beatNow:
		case <-timer.C:
		}

		if b.hasEnded() {
			continue
		}
		timer.Reset(b.sendNext())
	}
}

// hasEnded reports whether the node has left, or was refused before it was ever admitted. Open is
// about to fail then, and another join would leave a session at the hub that contends for the name.
func (b *beater) hasEnded() bool {
	st := b.session.currentStatus()
	return st.left || st.refused != nil && !st.admitted
}

// sendNext sends a beat or a join, and returns the delay until the next one.
func (b *beater) sendNext() time.Duration {
	s, ttl := b.session, b.session.TTL()
	next := untilNextBeat(s.HubTime(time.Now()), ttl/5, b.group)
	if !s.cfg.Conn.Up() {
		return min(next, 50*time.Millisecond)
	}

	if b.joined {
		now := time.Now()
		skew := now.UnixNano() - s.HubTime(now).UnixNano()
		q := BeatRequest{Life: s.life(), Incarnation: b.incarnation, Load: s.currentLoad(), Skew: skew, Loads: b.loadQuery(now), Level: s.cfg.Level}
		q.Certificate = s.certificates.first()
		q.Resumable = s.Valid(now) && s.currentStatus().admitted
		b.sendRequest(KindBeat, q, &request{incarnation: b.incarnation, loads: q.Loads, viewVersion: s.viewVersion.Load()})
		if b.unanswered > maxUnanswered {
			return 2 * ttl
		}

		// One more beat goes out just before the lease ends: this node may have missed the broadcast of
		// a hub that has taken over.
		if remaining := time.Duration(s.leaseEnd.Load()) - now.Sub(s.start); remaining > ttl/10 {
			next = min(next, remaining-ttl/20)
		}
		return next
	}

	b.joins++
	rev := s.kindsRev.Load() // read before Kinds, so that the kinds are at least as new as rev
	q := JoinRequest{
		Protocol: Protocol, Prefix: s.cfg.Prefix, Level: s.cfg.Level,
		Request: members.Request{
			Name: s.cfg.Name, Life: s.life(), Labels: s.cfg.Labels, Version: s.cfg.Version,
			Rev: rev, Kinds: s.cfg.Kinds(), Load: s.currentLoad(),
		},
	}
	if s.currentStatus().admitted && s.Valid(time.Now()) && (s.cfg.HasNewTraits == nil || !s.cfg.HasNewTraits()) {
		q.Resume = true
		if !b.omitKnown && !s.cfg.Conn.Confined() { // a confined node cannot vouch for others
			q.Known = s.knownMembers()
		}
	}
	b.sendRequest(KindJoin, q, &request{join: true, rejoin: s.currentStatus().admitted, number: b.joins, rev: rev})

	b.backoff = min(2*b.backoff, time.Second)
	switch {
	case b.refused != "":
		return max(ttl, b.backoff)
	case b.unanswered > maxUnanswered:
		return max(2*ttl, b.backoff)
	}
	return b.backoff
}

// beatGroups is at how many moments of each period nodes beat. A hub that is woken for a group of
// beats needs half the processor time of one that is woken for each.
const beatGroups = 8

// untilNextBeat returns the time until a group's next moment, by the hub's clock. It skips a moment
// that is very near: a beat was just sent.
func untilNextBeat(now time.Time, period time.Duration, group int) time.Duration {
	moment := period * time.Duration(group) / beatGroups
	next := period - (time.Duration(now.UnixNano())-moment)%period
	if next < period/20 {
		next += period
	}
	return next
}

// knownMembers returns the other members that are alive or suspect.
func (s *Session) knownMembers() (known []members.Member) {
	for _, m := range s.View().Members {
		if m.Life != s.life() && (m.State == members.Alive || m.State == members.Suspect) {
			known = append(known, *m)
		}
	}
	return known
}

// currentLoad returns Config.Load's result without NaN or Inf. JSON cannot encode those, and the
// beat must go out.
func (s *Session) currentLoad() members.Load {
	l := s.cfg.Load()
	if math.IsNaN(l.CPU) || math.IsInf(l.CPU, 0) {
		l.CPU = 0
	}
	return l
}

// sendRequest sends a request to the hub without waiting. The answer arrives on Session.answers.
func (b *beater) sendRequest(kind string, in any, q *request) {
	data, err := json.Marshal(in)
	if err != nil {
		b.session.warnOnce("cannot encode a request to the hub", err)
		return
	}

	q.session, q.sent = b.session, time.Now()
	_, err = b.session.cfg.Endpoint.StartAtHub(&wire.Command{Kind: kind, Input: data}, b.session.TTL(), q)
	switch {
	case err == nil:
		b.unanswered++
	case !errors.Is(err, transport.ErrClosed):
		b.session.warnOnce("cannot send to the hub", err)
	}
}

// handleAnswer handles an answer, and reports whether to send the next request at once.
func (b *beater) handleAnswer(a answer) (sendNow bool) {
	if !a.request.done && (a.report.Outcome != wire.Unknown || a.report.Over) {
		a.request.done = true
		b.unanswered--
	}

	if a.report.Outcome != wire.OK {
		return false // the next request is due soon
	}
	if a.request.join {
		return b.handleJoinReply(a)
	}
	return b.handleBeatReply(a)
}

// handleJoinReply is handleAnswer for a join.
func (b *beater) handleJoinReply(a answer) bool {
	var r JoinReply
	if err := decodeReply(&a.report, &r); err != nil {
		b.session.warnOnce("cannot read the hub's response to a join", err)
		return false
	}
	if b.joined || b.fromDeposedHub(r.Stamp, a.request) {
		return false // a stale answer
	}
	if !r.Compact {
		r.Refused = "the hub is of release 0.1.0: upgrade the hubs"
	}
	if r.Refused != "" {
		b.recordRefusal(r.Refused)
		return false
	}

	s := b.session
	s.clock.addSample(r.Stamp, a.request.sent, a.received)
	s.setTTL(max(r.TTL, time.Millisecond))
	restart := b.followHistory(r.Stamp) || b.restored
	b.hub, b.incarnation, b.joined, b.state, b.restored = r.Hub, r.Member.Incarnation, true, r.Member.State, false
	b.backoff = 50 * time.Millisecond

	s.renewLease(a.request.sent)
	s.updateStatus(func(st *status) {
		st.hub, st.incarnation, st.joined, st.kindsRev = b.hub, b.incarnation, true, a.request.rev
		st.admitted = st.admitted || b.state == members.Alive
		st.refused = nil
	})
	if b.state == members.Alive {
		b.refused = ""
	}

	s.viewInputs.put(viewInput{follow: true, restart: restart, hub: b.hub})
	return true
}

// handleBeatReply is handleAnswer for a beat.
func (b *beater) handleBeatReply(a answer) bool {
	var r BeatReply
	if err := decodeReply(&a.report, &r); err != nil {
		b.session.warnOnce("cannot read the hub's response to a heartbeat", err)
		return false
	}

	if !b.joined || a.request.incarnation != b.incarnation {
		return false
	}
	s := b.session
	if b.fromDeposedHub(r.Stamp, a.request) || r.Hub < b.hub && s.Valid(time.Now()) {
		return false
	}

	s.clock.addSample(r.Stamp, a.request.sent, a.received)
	if r.Hub == b.hub && r.Term != b.term && r.Version < a.request.viewVersion {
		b.restored = true // a later term of the same history has all changes of the view
	}
	if !r.Again && r.Hub == b.hub {
		if b.restored = b.followHistory(r.Stamp) || b.restored; b.restored {
			return b.rejoinRestored(a.request)
		}
		if r.TTL > 0 {
			s.setTTL(max(r.TTL, time.Millisecond))
		}
		s.renewLease(a.request.sent)
		if b.state = r.State; b.state == members.Alive {
			b.refused = ""
		}
		if b.state == members.Alive && !s.currentStatus().admitted {
			s.updateStatus(func(st *status) { st.admitted = true })
		}

		in := viewInput{hub: r.Hub, version: r.Version}
		if q := a.request.loads; q != nil {
			in.loads = &loadAnswer{query: *q, term: r.Term, position: r.LoadsAt, data: r.Loads, sent: a.request.sent}
		}
		if in.loads != nil || r.Version != s.viewVersion.Load() {
			s.viewInputs.put(in)
		}
		return false
	}

	// Either the session is over, or the answer is from another ledger. That ledger never had the
	// session, or has one with the same number from a time when two hubs started at once.
	b.joined, b.omitKnown = false, r.OmitKnown
	s.updateStatus(func(st *status) { st.joined = false })
	if r.Hub == b.hub {
		s.revokeLease()
	}

	if r.State == members.Left && r.Reason != "" {
		b.recordRefusal(r.Reason)
		return false
	}
	s.cfg.Logger.Info("joining the hub again", "node", s.cfg.Name, "reason", r.Reason, "newHub", r.Hub != b.hub)
	return true
}

// recordRefusal records that the hub has refused this node. A node that was once admitted keeps
// asking.
func (b *beater) recordRefusal(reason string) {
	switch cfg := &b.session.cfg; {
	case !b.session.currentStatus().admitted, reason == b.refused:
	case cfg.OnStranger != nil && strings.Contains(reason, members.StrangerText):
		cfg.OnStranger(reason)
	default:
		cfg.Logger.Warn("the hub refused this node, which will ask again", "node", cfg.Name, "reason", reason)
	}
	b.refused = reason
	b.session.updateStatus(func(st *status) { st.refused = &RefusedError{Reason: reason} })
}

// setTTL records the hub's time-to-live, and calls OnTTL the first time and on each change.
func (s *Session) setTTL(ttl time.Duration) {
	if s.ttl.Swap(int64(ttl)) != int64(ttl) || !s.ttlKnown {
		s.ttlKnown = true
		s.cfg.OnTTL(ttl)
	}
}

// renewLease extends the lease to four fifths of the time-to-live after the request was sent.
func (s *Session) renewLease(sent time.Time) {
	ttl := s.TTL()
	end := int64(sent.Sub(s.start) + ttl - ttl/5)
	if end > s.leaseEnd.Load() && !s.currentStatus().left {
		s.heardAt.Store(sent.UnixNano())
		s.leaseEnd.Store(end)
		signal(s.leaseChanged)
	}
}

// revokeLease ends the lease now.
func (s *Session) revokeLease() {
	s.leaseEnd.Store(0)
	signal(s.leaseChanged)
}

// leaseLoop calls OnLapse when the lease lapses, and OnRenew when it is valid again.
func (s *Session) leaseLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()

	begun, lapsed := false, false
	for {
		remaining := time.Duration(s.leaseEnd.Load()) - time.Since(s.start)
		switch {
		case s.currentStatus().left:
			remaining = time.Hour
		case remaining > 0:
			begun = true
			if lapsed {
				lapsed = false
				s.cfg.OnRenew()
			}
		case begun && !lapsed:
			lapsed = true
			s.cfg.OnLapse()
		}

		if remaining <= 0 {
			remaining = time.Hour // until it is renewed
		}
		timer.Reset(remaining)
		select {
		case <-timer.C:
		case <-s.leaseChanged:
		case <-s.ctx.Done():
			return
		}
	}
}

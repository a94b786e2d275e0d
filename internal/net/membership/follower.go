package membership

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// orphanRetention is how long a member of an earlier ledger stays in the view as lost.
const orphanRetention = 10 * time.Minute

// viewInput is an input of the follower: a broadcast (data is set), a ledger that the node has
// joined (follow is set), or else the view's version from the answer to a beat.
type viewInput struct {
	data    []byte
	hub     uint64
	version uint64
	follow  bool
	restart bool        // with follow: what the view has may not be in that ledger, even if it has the same ID
	loads   *loadAnswer // from the answer to a beat; may be nil
}

// notice is a change that waits for OnChange.
type notice struct {
	member      *members.Member
	acknowledge bool // OnLeft is called too
}

// follower keeps the session's View up to date. It belongs to the goroutine of followLoop.
//
// The hub numbers the changes of the view and broadcasts them. The follower applies them strictly
// in order. When a broadcast or the answers to beats reveal a gap, it fetches the missing changes
// or the whole view.
//
// After the node has joined a new ledger, live members of the old view that the new one lacks are
// orphans. They may be about to join too, so they stay in the view: they become suspect after half
// a time-to-live, and lost after a whole one.
//
// Every orphan is in lives. Published views share the Member values and past, so members are
// replaced and never modified, and past is only appended to.
type follower struct {
	session     *Session
	self        uint64                     // this node's life
	hub         uint64                     // the ledger whose view is followed; 0: none
	term        uint64                     // of its last writer
	livesHub    uint64                     // the ledger from which lives was filled
	version     uint64                     // of the last change applied
	beatVersion uint64                     // the version in the answer to the last beat
	lives       map[uint64]*members.Member // the latest session of each life
	orphans     map[uint64]time.Time       // by life: when it became an orphan
	orphanNames map[string]uint64          // the life of the latest orphan of each name
	live        int                        // members of lives whose state is live
	past        []uint64                   // ended lives that were dropped from lives, oldest first
	changed     []replacement              // for the next View
	notices     []notice                   // for OnChange, after the next View is published
	stale       bool                       // the View must be updated
	otherHub    uint64                     // the last ledger other than hub that has sent a broadcast
}

func newFollower(s *Session) *follower {
	return &follower{session: s, lives: map[uint64]*members.Member{}, orphans: map[uint64]time.Time{}, orphanNames: map[string]uint64{}}
}

// followLoop runs the follower until the session is closed.
func (s *Session) followLoop() {
	f := newFollower(s)
	f.self = s.life()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()

	for {
		for _, in := range s.viewInputs.drain() {
			f.handleInput(in)
		}
		f.expireOrphans(time.Now())
		f.publish()

		timer.Reset(f.nextExpiry(time.Now()))
		select {
		case <-s.viewInputs.ready:
		case <-timer.C:
		case <-s.ctx.Done():
			return
		}
	}
}

func (f *follower) handleInput(in viewInput) {
	switch {
	case in.follow:
		if in.hub != f.hub || in.restart {
			f.hub, f.term, f.version, f.beatVersion, f.livesHub = in.hub, 0, 0, 0, 0
		}
		f.catchUp()
	case in.data == nil: // a beat's answer
		// The broadcast of the newest version may still be on its way. So fetch only if the version
		// from the previous beat has not arrived either.
		if in.hub == f.hub && f.version < f.beatVersion {
			f.catchUp()
		}
		f.beatVersion = in.version
		if in.loads != nil && in.hub == f.hub {
			f.applyLoads(in.loads)
		}
	default:
		f.handleBroadcast(in.data)
	}
}

// handleBroadcast applies the changes in a broadcast of the hub.
func (f *follower) handleBroadcast(data []byte) {
	u, err := f.parseBroadcast(data)
	if err != nil {
		f.session.warnOnce("dropped a malformed broadcast of the view", err)
		return
	}

	switch {
	case u.Hub != f.hub:
		// Another ledger: a beat finds out whether this node must join it. Asking for each broadcast
		// would have every waiting node repeat its join whenever another one is admitted.
		if u.Hub != f.otherHub {
			f.otherHub = u.Hub
			signal(f.session.beatNow)
		}
		return
	case u.Term < f.term:
		return // from a deposed hub
	case u.Term > f.term:
		f.term = u.Term
		signal(f.session.beatNow) // the lease may have run low during the takeover
	}

	f.applyChanges(u.Changes)
	if u.Version > f.version {
		f.catchUp()
	}
}

// parseBroadcast decodes an Update. It skips the changes if the follower has no use for them.
func (f *follower) parseBroadcast(data []byte) (Update, error) {
	r := binenc.NewReader(data)
	if u := readUpdateHead(&r); !r.Bad() && (u.Hub != f.hub || u.Version <= f.version) {
		return u, nil
	}
	return ParseUpdate(data)
}

// applyChanges applies the changes that continue the view without a gap, and skips the others.
func (f *follower) applyChanges(changes []Change) {
	f.reserve(len(changes))
	for _, c := range changes {
		if c.Version != f.version+1 {
			continue
		}
		f.version = c.Version
		if c.Dropped {
			f.dropMember(c.Member.Life, c.Member.Incarnation)
		} else {
			f.setMember(c.Member)
		}
	}
}

// reserve makes room for more changes.
func (f *follower) reserve(changes int) {
	f.changed, f.notices = slices.Grow(f.changed, changes), slices.Grow(f.notices, changes)
	if len(f.lives) == 0 {
		f.lives = make(map[uint64]*members.Member, changes)
	}
}

// catchUp fetches the missing changes, or the whole view if the hub no longer has them. It retries
// until it succeeds, the node joins another ledger, or the session is closed.
func (f *follower) catchUp() {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		u, err := f.fetchView()
		switch {
		case f.session.ctx.Err() != nil, f.session.currentStatus().hub != f.hub:
			return
		case err == nil && u.Hub == f.hub && !u.Whole:
			f.applyChanges(u.Changes)
			return
		case err == nil && u.Hub == f.hub:
			f.replaceView(u)
			f.session.updateStatus(func(st *status) { st.loads = loadStatus{wholeAt: time.Now()} })
			return
		}

		select {
		case <-time.After(wait):
		case <-f.session.ctx.Done():
			return
		}
	}
}

// fetchView asks the hub once for what the view lacks.
func (f *follower) fetchView() (Update, error) {
	q := ViewRequest{Compact: true}
	if f.livesHub == f.hub {
		q.Hub, q.Since = f.hub, f.version
	}
	rep, err := f.session.requestHub(f.session.ctx, KindView, q)
	if err != nil {
		return Update{}, err
	}
	if rep.Outcome != wire.OK {
		return Update{}, decodeReply(&rep, nil)
	}
	return ParseUpdate(rep.Payload)
}

// replaceView applies a whole view as a series of changes, so that OnChange sees each difference.
func (f *follower) replaceView(r Update) {
	if r.Version < f.version {
		return
	}

	f.version = r.Version
	f.stale = true
	sameHub := f.livesHub == r.Hub
	f.livesHub = r.Hub
	f.reserve(len(r.Changes))

	var listed map[uint64]bool
	var nameTaken map[string]bool
	if len(f.lives) > 0 { // otherwise no member can be gone
		listed, nameTaken = make(map[uint64]bool, len(r.Changes)), make(map[string]bool, len(r.Changes))
		for _, c := range r.Changes {
			m := c.Member
			listed[m.Life] = true
			nameTaken[m.Name] = nameTaken[m.Name] || m.State == members.Alive || m.State == members.Suspect
		}
	}

	var gone []*members.Member
	for life, m := range f.lives {
		if !listed[life] {
			gone = append(gone, m)
		}
	}
	slices.SortFunc(gone, func(a, b *members.Member) int { return cmp.Compare(a.Incarnation, b.Incarnation) })

	for _, m := range gone {
		switch {
		case m.State.Over():
			f.dropMember(m.Life, m.Incarnation)
		case sameHub:
			f.markLost(m, "its session ended while this node was cut off")
			f.dropMember(m.Life, m.Incarnation)
		case nameTaken[m.Name] || m.State == members.Joining:
			f.markLost(m, "its session ended with the hub that it had joined")
		case f.orphans[m.Life].IsZero():
			f.orphans[m.Life] = time.Now()
			f.orphanNames[m.Name] = m.Life
		}
	}

	// Apply ended sessions before live ones: a name changes hands in that order.
	for _, live := range []bool{false, true} {
		for _, c := range r.Changes {
			if c.Member.State.Live() == live {
				f.setMember(c.Member)
			}
		}
	}
}

// setMember stores a session as the hub has it, and records a change if it differs.
func (f *follower) setMember(m *members.Member) {
	delete(f.orphans, m.Life)
	if life, ok := f.orphanNames[m.Name]; ok && m.State == members.Alive {
		delete(f.orphanNames, m.Name)
		if orphan := f.lives[life]; !f.orphans[life].IsZero() && orphan.State.Live() {
			f.markLost(orphan, "its name went to another node")
		}
	}

	if old := f.lives[m.Life]; old != nil && sameMember(old, m) {
		f.store(m) // the load may differ
		return
	}
	f.recordChange(m)
}

// store puts a member into lives and into the next View.
func (f *follower) store(m *members.Member) { f.replace(m.Life, m) }

// replace is store for a life. With a nil member it removes the life.
func (f *follower) replace(life uint64, m *members.Member) {
	if old := f.lives[life]; old != nil && old.State.Live() {
		f.live--
	}
	if m != nil && m.State.Live() {
		f.live++
	}

	if f.lives[life] = m; m == nil {
		delete(f.lives, life)
	}
	f.changed, f.stale = append(f.changed, replacement{life, m}), true
}

// recordChange stores a member and queues it for OnChange.
func (f *follower) recordChange(m *members.Member) {
	f.store(m)
	self := m.Life == f.self
	f.notices = append(f.notices, notice{member: m, acknowledge: !self && f.awaitsAcknowledgement(m)})
	if self {
		signal(f.session.beatNow) // this node's own state has changed: beat now to act on it
	}
}

// awaitsAcknowledgement reports whether m has just left, and can end its Farewell early if this node
// acknowledges that. In a large cluster no node acknowledges, since a fleet that stops would send a
// message for each pair of nodes.
func (f *follower) awaitsAcknowledgement(m *members.Member) bool {
	s := f.session
	return m.State == members.Left && f.live <= smallCluster && !s.currentStatus().left &&
		s.HubTime(time.Now()).Sub(m.Since) < farewellTimeout+s.TTL() // the change may have waited for the log
}

// markLost declares a member lost in this node's view, when no hub will announce its end.
func (f *follower) markLost(m *members.Member, reason string) {
	delete(f.orphans, m.Life)
	n := *m
	n.State, n.Since, n.Reason = members.Lost, f.session.HubTime(time.Now()), reason
	f.recordChange(&n)
}

// dropMember removes an ended session from the view, and remembers its life in past.
func (f *follower) dropMember(life, incarnation uint64) {
	m := f.lives[life]
	if m == nil || m.Incarnation != incarnation {
		return
	}

	f.replace(life, nil)
	delete(f.orphans, life)
	if f.orphanNames[m.Name] == life {
		delete(f.orphanNames, m.Name)
	}
	if m.State == members.Left && !m.Refused() { // a lost node may only be cut off, and come back
		f.session.cfg.OnGone(life)
	}

	f.past = append(f.past[max(len(f.past)+1-maxPast, 0):], life)
}

// expireOrphans makes orphans suspect, then lost, and finally drops them. After a time-to-live, every
// lease of the old ledger has lapsed.
func (f *follower) expireOrphans(now time.Time) {
	for life, since := range f.orphans {
		m, age := f.lives[life], now.Sub(since)
		switch {
		case m.State.Over() && age >= orphanRetention:
			f.dropMember(life, m.Incarnation)
		case m.State.Over():
		case age >= f.session.TTL():
			f.markLost(m, "not heard of since the hub was restarted")
			f.orphans[life] = since
		case age >= f.session.TTL()/2 && m.State == members.Alive:
			n := *m
			n.State, n.Since = members.Suspect, f.session.HubTime(now)
			f.recordChange(&n)
		}
	}
}

// nextExpiry returns the delay until expireOrphans has work.
func (f *follower) nextExpiry(now time.Time) time.Duration {
	d := time.Hour
	for life, since := range f.orphans {
		end := since.Add(f.session.TTL())
		switch f.lives[life].State {
		case members.Alive:
			end = since.Add(f.session.TTL() / 2)
		case members.Left, members.Lost:
			end = since.Add(orphanRetention)
		}
		d = min(d, max(end.Sub(now), time.Millisecond))
	}
	return d
}

// publish updates the View if necessary, and only then queues the changes for OnChange.
func (f *follower) publish() {
	s := f.session
	if f.stale {
		s.view.update(f.hub, f.version, f.changed, f.past)
		s.viewVersion.Store(f.version)
		s.large.Store(f.live > smallCluster)
		f.stale, f.changed = false, nil
	}

	s.changes.put(f.notices...)
	f.notices = nil
	if f.version != 0 {
		s.setViewOf(f.hub)
	}
}

// notifyLoop passes each queued change to the callbacks, until the session is closed.
func (s *Session) notifyLoop() {
	for {
		notices := s.changes.drain()
		for _, n := range notices {
			if s.ctx.Err() != nil {
				return
			}
			if n.acknowledge {
				s.cfg.OnLeft(n.member.Life)
			}
			s.cfg.OnChange(n.member)
		}
		if len(notices) > 0 {
			s.cfg.OnBatch()
		}

		select {
		case <-s.changes.ready:
		case <-s.ctx.Done():
			return
		}
	}
}

// sameMember reports whether two records of one life are equal apart from Load and Since.
func sameMember(a, b *members.Member) bool {
	return a.Incarnation == b.Incarnation && a.State == b.State && a.Reason == b.Reason && a.Version == b.Version &&
		a.Name == b.Name && slices.Equal(a.Kinds, b.Kinds) && maps.Equal(a.Labels, b.Labels)
}

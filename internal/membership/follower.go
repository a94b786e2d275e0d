package membership

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/membership/members"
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
// Every orphan is in lives. Published views share the Member values and past, so these are
// replaced and never modified.
type follower struct {
	session     *Session
	hub         uint64                     // the ledger whose view is followed; 0: none
	term        uint64                     // of its last writer
	livesHub    uint64                     // the ledger from which lives was filled
	version     uint64                     // of the last change applied
	beatVersion uint64                     // the version in the answer to the last beat
	lives       map[uint64]*members.Member // the latest session of each life
	orphans     map[uint64]time.Time       // by life: when it became an orphan
	past        map[uint64]bool            // ended lives that were dropped from lives
	pastOrder   []uint64                   // the keys of past, oldest first
	changes     []members.Member           // for OnChange, after the next View is published
	stale       bool                       // the View must be rebuilt
}

// followLoop runs the follower until the session is closed.
func (s *Session) followLoop() {
	f := &follower{session: s, lives: make(map[uint64]*members.Member), orphans: make(map[uint64]time.Time)}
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
		if in.hub != f.hub {
			f.hub, f.term, f.version, f.beatVersion = in.hub, 0, 0, 0
		}
		f.catchUp()
	case in.data == nil: // a beat's answer
		// The broadcast of the newest version may still be on its way. So fetch only if the version
		// from the previous beat has not arrived either.
		if in.hub == f.hub && f.version < f.beatVersion {
			f.catchUp()
		}
		f.beatVersion = in.version
	default:
		f.handleBroadcast(in.data)
	}
}

// handleBroadcast applies the changes and loads in a broadcast of the hub.
func (f *follower) handleBroadcast(data []byte) {
	var b Broadcast
	if err := json.Unmarshal(data, &b); err != nil {
		f.session.warnOnce("dropped a malformed broadcast of the view", err)
		return
	}

	switch {
	case b.Hub != f.hub:
		// Another ledger: a beat finds out whether this node must join it.
		signal(f.session.beatNow)
		return
	case b.Term < f.term:
		return // from a deposed hub
	case b.Term > f.term:
		f.term = b.Term
		signal(f.session.beatNow) // the lease may have run low during the takeover
	}

	f.applyChanges(b.Changes)
	if b.Version > f.version {
		f.catchUp()
	}

	for life, load := range b.Loads {
		if m := f.lives[life]; m != nil {
			n := *m
			n.Load = load
			f.lives[life], f.stale = &n, true
		}
	}
}

// applyChanges applies the changes that continue the view without a gap, and skips the others.
func (f *follower) applyChanges(changes []members.Changed) {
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

// catchUp fetches the missing changes, or the whole view if the hub no longer has them. It retries
// until it succeeds, the node joins another ledger, or the session is closed.
func (f *follower) catchUp() {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		var q ViewRequest
		if f.livesHub == f.hub {
			q = ViewRequest{Hub: f.hub, Since: f.version}
		}
		var r ViewReply
		err := f.session.callHub(f.session.ctx, KindView, q, &r)
		switch {
		case f.session.ctx.Err() != nil, f.session.currentStatus().hub != f.hub:
			return
		case err == nil && r.Hub == f.hub && r.Partial:
			f.applyChanges(r.Changes)
			return
		case err == nil && r.Hub == f.hub:
			f.replaceView(r)
			return
		}

		select {
		case <-time.After(wait):
		case <-f.session.ctx.Done():
			return
		}
	}
}

// replaceView applies a whole view as a series of changes, so that OnChange sees each difference.
func (f *follower) replaceView(r ViewReply) {
	if r.Version < f.version {
		return
	}

	f.version = r.Version
	f.stale = true
	sameHub := f.livesHub == r.Hub
	f.livesHub = r.Hub

	listed := make(map[uint64]bool, len(r.Members))
	nameTaken := make(map[string]bool, len(r.Members))
	for _, m := range r.Members {
		listed[m.Life] = true
		nameTaken[m.Name] = nameTaken[m.Name] || m.State == members.Alive || m.State == members.Suspect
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
		}
	}

	// Apply ended sessions before live ones: a name changes hands in that order.
	slices.SortStableFunc(r.Members, func(a, b members.Member) int { return cmp.Compare(liveRank(a), liveRank(b)) })
	for _, m := range r.Members {
		f.setMember(m)
	}
}

// liveRank is a sort key that puts ended sessions first.
func liveRank(m members.Member) int {
	if m.State.Live() {
		return 1
	}
	return 0
}

// setMember stores a session as the hub has it, and records a change if it differs.
func (f *follower) setMember(m members.Member) {
	old := f.lives[m.Life]
	delete(f.orphans, m.Life)
	if m.State == members.Alive {
		for life := range f.orphans { // the name has gone to another life
			if orphan := f.lives[life]; orphan.Name == m.Name && orphan.State.Live() {
				f.markLost(orphan, "its name went to another node")
			}
		}
	}

	if old != nil && sameMember(old, &m) {
		f.lives[m.Life], f.stale = &m, true // the load may differ
		return
	}
	f.recordChange(&m)
}

// recordChange stores a member and queues it for OnChange.
func (f *follower) recordChange(m *members.Member) {
	f.lives[m.Life], f.stale = m, true
	f.changes = append(f.changes, *m)
	if m.Life == uint64(f.session.cfg.Endpoint.ID()) {
		signal(f.session.beatNow) // this node's own state has changed: beat now to act on it
	}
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

	delete(f.lives, life)
	delete(f.orphans, life)
	f.stale = true
	if m.State == members.Left && !m.Refused() { // a lost node may only be cut off, and come back
		f.session.cfg.OnGone(life)
	}

	if f.past[life] {
		return
	}
	f.past = maps.Clone(f.past) // views share it
	if f.past == nil {
		f.past = make(map[uint64]bool)
	}
	f.past[life] = true
	f.pastOrder = append(f.pastOrder, life)
	if len(f.pastOrder) > maxPast {
		delete(f.past, f.pastOrder[0])
		f.pastOrder = f.pastOrder[1:]
	}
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

// publish stores a new View if necessary, and only then queues the changes for OnChange.
func (f *follower) publish() {
	if f.stale {
		f.stale = false
		f.session.view.Store(newView(f.hub, f.version, f.lives, f.past))
	}

	f.session.changes.put(f.changes...)
	f.changes = nil
	if f.version != 0 {
		f.session.setViewOf(f.hub)
	}
}

// notifyLoop calls OnChange with each queued change, until the session is closed.
func (s *Session) notifyLoop() {
	for {
		for _, m := range s.changes.drain() {
			if s.ctx.Err() != nil {
				return
			}
			s.cfg.OnChange(m)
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

package members

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
)

// The kinds of command that carry the init event and the loss event. Their input is a Member.
const (
	KindJoin = "node.join"
	KindLost = "node.lost"
)

// Config configures a Machine.
type Config struct {
	TTL   time.Duration // of a session; zero: 3 s
	Keep  time.Duration // how long a session that is over is remembered; zero: 10 min
	Init  time.Duration // how long the init event of one member may take, retries included; zero: 30 s
	Grace time.Duration // extra silence allowed at first to members restored from a Roster; zero: none

	// HasWork reports whether work is stored for a handler with one of the names. It is called rarely: for a member that
	// brings an unrelated handler, and to forget names. nil: no work is stored.
	HasWork func(handlers []string) bool
}

// Machine decides who is a member. Create one with New or FromRoster. It is not safe for concurrent
// use.
//
// Each operation advances the clock, changes records, and returns the resulting effects for the hub
// to carry out. A session goes through these steps:
//  1. Join creates its record, in the state Joining.
//  2. It waits while an earlier live session holds its name (continueJoin).
//  3. A handler runs its init event (raiseInit), which leads to Admit or Refuse.
//  4. Beats keep it alive. In their absence Tick makes it suspect, and then lost.
//  5. endSession frees its name, reassigns its jobs and, if it was lost, raises the loss event.
//  6. Tick drops the record after Config.Keep.
//
// Invariants: records, lives and names hold the same records, one for each life. Each increment of version
// emits exactly one Changed. effects is empty between operations.
type Machine struct {
	cfg         Config
	lastCall    time.Time
	now         time.Duration // the machine's own clock, used by records and jobs: see advanceClock
	version     uint64
	incarnation uint64    // highest one given
	records     []*record // sorted by incarnation
	lives       map[uint64]*record
	names       map[string][]*record // sorted by incarnation
	losses      []*loss
	holders     holders
	restored    bool     // created from a Roster
	effects     []Effect // of the current operation

	// Changes of loads are numbered apart from the view's.
	loadAt     uint64 // the last one
	inFlightAt uint64 // the last one that changed Load.InFlight
}

// record is the machine's state of one session.
type record struct {
	member     Member
	joinedAt   time.Duration // when it asked to join
	heardAt    time.Duration // when it last gave a sign of life
	endedAt    time.Duration // when the session ended
	kindsAt    time.Duration // when its kinds were last set
	rev        uint64        // of its kinds
	initRaised bool          // its init event was given to a handler
	admitted   bool          // was alive once
	resume     bool          // it needs no init event: see Request.Resume
	adopted    bool          // learned from Request.Known; the node has yet to join by itself
	initJob    job
	loadAt     uint64 // like those of Machine, for this session; 0: it has sent no beat
	inFlightAt uint64
}

// job is the delivery of an init or loss event to one of the members that handle it.
type job struct {
	startedAt time.Duration
	handler   uint64 // life of the current handler; zero: none
	retryAt   time.Duration
	tried     []uint64 // handlers that failed in this round
	open      bool     // the init event is in progress; unused for losses
}

// loss is a loss event that no handler has confirmed yet.
type loss struct {
	member Member
	job    job
}

// New returns a machine without members. Versions start at now's milliseconds
// since 1970, so that they too grow over restarts.
func New(cfg Config, now time.Time) *Machine {
	cfg.TTL = cmp.Or(cfg.TTL, 3*time.Second)
	cfg.Keep = cmp.Or(cfg.Keep, 10*time.Minute)
	cfg.Init = cmp.Or(cfg.Init, 30*time.Second)

	return &Machine{
		cfg:      cfg,
		lastCall: now,
		version:  uint64(max(now.UnixMilli(), 0)),
		lives:    make(map[uint64]*record),
		names:    make(map[string][]*record),
	}
}

// TTL returns the time-to-live of a session.
func (m *Machine) TTL() time.Duration { return m.cfg.TTL }

// Version returns the number of the latest change.
func (m *Machine) Version() uint64 { return m.version }

// Snapshot returns the view: its version and all remembered sessions, sorted by incarnation.
func (m *Machine) Snapshot() (version uint64, all []Member) {
	all = make([]Member, len(m.records))
	for i, r := range m.records {
		all[i] = r.member
	}
	return m.version, all
}

// Member returns the session of a life, if it is remembered.
func (m *Machine) Member(life uint64) (Member, bool) {
	if r := m.lives[life]; r != nil {
		return r.member, true
	}
	return Member{}, false
}

// LoadsAt returns the number of the last change of a load.
func (m *Machine) LoadsAt() uint64 { return m.loadAt }

// LoadsSince yields the loads of live members that have changed after LoadsAt was since, by life.
// Unless whole is set, only a change of InFlight counts.
func (m *Machine) LoadsSince(since uint64, whole bool) iter.Seq2[uint64, *Load] {
	isNew := func(loadAt, inFlightAt uint64) bool { return inFlightAt > since || whole && loadAt > since }
	return func(yield func(uint64, *Load) bool) {
		if !isNew(m.loadAt, m.inFlightAt) {
			return
		}
		for _, r := range m.records {
			if isNew(r.loadAt, r.inFlightAt) && r.member.State.Live() && !yield(r.member.Life, &r.member.Load) {
				return
			}
		}
	}
}

// setLoad records the load in a beat. The first one always counts as a change, since nodes may know
// another load from the previous hub.
func (m *Machine) setLoad(r *record, load Load) {
	old := &r.member.Load
	switch {
	case r.loadAt == 0 || old.InFlight != load.InFlight:
		m.inFlightAt, r.inFlightAt = m.loadAt+1, m.loadAt+1
	case old.CPU == load.CPU && old.Memory == load.Memory && old.MemoryTotal == load.MemoryTotal && maps.Equal(old.Kinds, load.Kinds):
		return
	}

	m.loadAt++
	r.loadAt, r.member.Load = m.loadAt, load
}

// Join begins a session. The member returned is joining, or alive already; a
// life that has a session is given that one, so a request may be resent. A
// request that cannot be granted is answered with a *Refusal.
func (m *Machine) Join(now time.Time, q Request) (Member, []Effect, error) {
	m.advanceClock(now)
	if err := q.check(); err != nil {
		return Member{}, nil, err
	}

	old := m.lives[q.Life]
	if s := m.joinFault(&q, old); s != "" {
		return Member{}, nil, &Refusal{Reason: s}
	}
	if old != nil && old.member.State.Live() && !old.adopted {
		if old.member.Name != q.Name {
			return Member{}, nil, &Refusal{Reason: fmt.Sprintf("this process is a member already, as %q", old.member.Name)}
		}
		m.markHeard(old)
		m.setKinds(old, q.Kinds, q.Rev)
		return old.member, m.takeEffects(), nil
	}

	// A lease from the previous hub can be valid only during this machine's first time-to-live.
	resume := q.Resume && !m.restored && m.now < m.cfg.TTL && (old == nil || old.adopted && old.member.State.Live())
	if resume {
		m.adoptMembers(q.Life, q.Known)
		if old != nil {
			m.refuseContenders(old, 0)
		}
	}

	m.incarnation = max(m.incarnation+1, uint64(max(now.UnixMilli(), 0)))
	kinds := slices.Clone(q.Kinds)
	slices.Sort(kinds)
	r := &record{
		member: Member{
			Name: q.Name, Life: q.Life, Incarnation: m.incarnation, State: Joining, Since: wallTime(now),
			Labels: q.Labels, Kinds: slices.Compact(kinds), Version: q.Version, Load: q.Load,
		},
		joinedAt: m.now,
		heardAt:  m.now,
		kindsAt:  m.now,
		rev:      q.Rev,
		resume:   resume,
	}
	if resume {
		r.kindsAt = inheritedKinds
	}
	m.removeRecord(q.Life)
	m.addRecord(r)

	if r.resume && !m.waitsForName(r) {
		m.admit(r)
		return r.member, m.takeEffects(), nil
	}
	m.emitChange(r)
	m.continueJoin(r)
	return r.member, m.takeEffects(), nil
}

// adoptMembers adds the members of a resuming node's view that this new machine does not know.
func (m *Machine) adoptMembers(self uint64, known []Member) {
	for _, k := range known {
		taken := slices.ContainsFunc(m.names[k.Name], func(r *record) bool { return r.member.State.Live() })
		if taken || m.lives[k.Life] != nil || (k.State != Alive && k.State != Suspect) ||
			k.Life == 0 || k.Life == self || nameFault(k.Name) != "" {
			continue
		}

		k.Reason = ""
		r := &record{member: k, heardAt: m.now, admitted: true, adopted: true}
		m.incarnation = max(m.incarnation, k.Incarnation)
		m.addRecord(r)
		m.emitChange(r)
	}
}

// Beat records a sign of life and the member's load. It returns ErrJoinAgain if the session is
// unknown or over; the returned member then has the reason, if it is still remembered.
func (m *Machine) Beat(now time.Time, life, incarnation uint64, load Load) (Member, []Effect, error) {
	m.advanceClock(now)
	r, err := m.liveSession(life, incarnation)
	if err != nil {
		return r.memberOrZero(), nil, err
	}

	m.markHeard(r)
	m.setLoad(r, load)
	return r.member, m.takeEffects(), nil
}

// SetKinds sets the kinds of command that a member handles. A revision that is not higher than the
// known one changes nothing, so requests may be resent or reordered.
func (m *Machine) SetKinds(now time.Time, life, incarnation uint64, kinds []string, rev uint64) (Member, []Effect, error) {
	m.advanceClock(now)
	r, err := m.liveSession(life, incarnation)
	if err != nil {
		return r.memberOrZero(), nil, err
	}
	if s := kindsFault(kinds); s != "" {
		return r.member, nil, &Refusal{Reason: s}
	}
	if s := m.strangerFault(r.member.Name, kinds, r.member.Kinds, 0); s != "" && rev > r.rev {
		return r.member, nil, &Refusal{Reason: s}
	}

	m.markHeard(r)
	m.setKinds(r, kinds, rev)
	return r.member, m.takeEffects(), nil
}

func (m *Machine) setKinds(r *record, kinds []string, rev uint64) {
	if rev <= r.rev {
		return
	}

	r.rev = rev
	kinds = slices.Clone(kinds)
	slices.Sort(kinds)
	kinds = slices.Compact(kinds)
	if !slices.Equal(kinds, r.member.Kinds) {
		before := r.member
		r.member.Kinds, r.kindsAt = kinds, m.now
		m.holders = m.holders.noteChange(&before, &r.member, m.cfg.HasWork)
		m.emitChange(r)
	}
}

// Leave ends a session at its node's request. It ignores a session that is unknown or over.
func (m *Machine) Leave(now time.Time, life, incarnation uint64) []Effect {
	m.advanceClock(now)
	if r, err := m.liveSession(life, incarnation); err == nil {
		m.endSession(r, Left, "")
	}
	return m.takeEffects()
}

// Dismiss ends a session, and gives its node the reason as that of a refusal. It ignores a session that is unknown or over.
func (m *Machine) Dismiss(now time.Time, life, incarnation uint64, reason string) []Effect {
	m.advanceClock(now)
	if r, err := m.liveSession(life, incarnation); err == nil {
		m.endSession(r, Left, reason)
	}
	return m.takeEffects()
}

// Admit records that a member's init event succeeded on a handler, and makes the member alive. A
// stale answer is ignored.
func (m *Machine) Admit(now time.Time, life, incarnation, handler uint64) []Effect {
	m.advanceClock(now)
	if r := m.awaitingInit(life, incarnation, handler); r != nil {
		m.admit(r)
	}
	return m.takeEffects()
}

// Refuse records that a member's init event failed, and ends its session. A stale answer is ignored.
func (m *Machine) Refuse(now time.Time, life, incarnation, handler uint64, reason string) []Effect {
	m.advanceClock(now)
	if r := m.awaitingInit(life, incarnation, handler); r != nil {
		reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
		m.endSession(r, Left, cmp.Or(reason, "refused by its init event"))
	}
	return m.takeEffects()
}

// InitFailed records that a handler could not run a member's init event. Another handler is tried at
// once, and the same one again later.
func (m *Machine) InitFailed(now time.Time, life, incarnation, handler uint64) []Effect {
	m.advanceClock(now)
	if r := m.awaitingInit(life, incarnation, handler); r != nil {
		m.handlerFailed(&r.initJob)
		m.raiseInit(r)
	}
	return m.takeEffects()
}

// LossHandled records that a handler has accepted a loss event.
func (m *Machine) LossHandled(now time.Time, life, incarnation uint64) []Effect {
	m.advanceClock(now)
	m.dropLosses(func(l *loss) bool { return l.member.Life == life && l.member.Incarnation == incarnation })
	return m.takeEffects()
}

// LossFailed records that a loss event could not be delivered to a handler. Another handler is tried
// at once, and the same one again later.
func (m *Machine) LossFailed(now time.Time, life, incarnation, handler uint64) []Effect {
	m.advanceClock(now)
	for _, l := range m.losses {
		if l.member.Life == life && l.member.Incarnation == incarnation && l.job.handler == handler {
			m.handlerFailed(&l.job)
			m.raiseLoss(l)
		}
	}
	return m.takeEffects()
}

// Quiet records that a node's other signs of life have been missing for the duration silent, and
// makes the node suspect until its next beat. It ignores a session that was heard in the second half
// of that time, and one that began during it: the signs were then those of an earlier session.
func (m *Machine) Quiet(now time.Time, name string, silent time.Duration) []Effect {
	m.advanceClock(now)
	for _, r := range m.names[name] {
		if r.member.State == Alive && m.now-r.joinedAt >= silent && m.now-r.heardAt >= silent/2 {
			r.member.State, r.member.Since = Suspect, wallTime(now)
			m.emitChange(r)
		}
	}
	return m.takeEffects()
}

// End ends the session of a life whose process is known to have ended.
func (m *Machine) End(now time.Time, life uint64) []Effect {
	m.advanceClock(now)
	if r := m.lives[life]; r != nil && r.member.State.Live() {
		m.endSession(r, Lost, "its process has ended")
	}
	return m.takeEffects()
}

// Tick applies timeouts and retries events. Call it several times per time-to-live.
func (m *Machine) Tick(now time.Time) []Effect {
	m.advanceClock(now)

	for _, r := range slices.Clone(m.records) {
		switch silent := m.now - r.heardAt; {
		case r.member.State.Over():
			if m.now-r.endedAt >= m.cfg.Keep && m.lives[r.member.Life] == r {
				m.removeRecord(r.member.Life)
				m.version++
				m.effects = append(m.effects, Changed{Version: m.version, Member: r.member, Dropped: true})
			}
		case silent >= m.cfg.TTL:
			m.endSession(r, Lost, fmt.Sprintf("silent for %v", m.cfg.TTL))
		case silent >= m.cfg.TTL/2 && r.member.State == Alive:
			r.member.State, r.member.Since = Suspect, wallTime(now)
			m.emitChange(r)
		case r.initJob.open && m.now-r.initJob.startedAt >= m.cfg.Init:
			m.endSession(r, Left, fmt.Sprintf("its init event did not end within %v", m.cfg.Init))
		case r.initJob.open && r.initJob.handler == 0 && m.now >= r.initJob.retryAt:
			m.raiseInit(r)
		}
	}

	m.dropLosses(func(l *loss) bool { return m.now-l.job.startedAt >= m.cfg.Keep })
	for _, l := range m.losses {
		if l.job.handler == 0 && m.now >= l.job.retryAt {
			m.raiseLoss(l)
		}
	}
	return m.takeEffects()
}

// advanceClock advances the machine's time by at most a quarter of a time-to-live. A longer interval
// means that the hub was stalled and could not receive beats.
func (m *Machine) advanceClock(now time.Time) {
	if d := now.Sub(m.lastCall); d > 0 {
		m.now += min(d, m.cfg.TTL/4)
		m.lastCall = now
	}
}

func (m *Machine) takeEffects() []Effect {
	out := m.effects
	m.effects = nil
	return out
}

// emitChange emits the record's state as the next version of the view.
func (m *Machine) emitChange(r *record) {
	m.version++
	m.effects = append(m.effects, Changed{Version: m.version, Member: r.member, Rev: r.rev, Asked: r.initRaised})
}

// annotateChange passes on to the Roster the state of a member's events, which the next machine needs.
// It sets the flags on the member's last change in this operation. If there is none, it emits a
// change in which nodes see no difference.
func (m *Machine) annotateChange(r *record, lossPending bool) {
	for i, e := range slices.Backward(m.effects) {
		if c, ok := e.(Changed); ok && c.Member.Life == r.member.Life {
			c.Asked, c.Untold = r.initRaised, lossPending
			m.effects[i] = c
			return
		}
	}
	m.emitChange(r)
}

// dropLosses removes the losses for which done returns true, and emits a LossSettled for each.
func (m *Machine) dropLosses(done func(*loss) bool) {
	m.losses = slices.DeleteFunc(m.losses, func(l *loss) bool {
		if !done(l) {
			return false
		}
		m.effects = append(m.effects, LossSettled{Life: l.member.Life, Incarnation: l.member.Incarnation})
		return true
	})
}

// liveSession returns the record of a live session that its node has joined itself. Otherwise it
// returns ErrJoinAgain, with the life's record if there is one.
func (m *Machine) liveSession(life, incarnation uint64) (*record, error) {
	r := m.lives[life]
	if r == nil || r.member.Incarnation != incarnation || !r.member.State.Live() || r.adopted {
		return r, ErrJoinAgain
	}
	return r, nil
}

func (r *record) memberOrZero() Member {
	if r == nil {
		return Member{}
	}
	return r.member
}

// awaitingInit returns the session's record if its init event is assigned to handler, or else nil.
func (m *Machine) awaitingInit(life, incarnation, handler uint64) *record {
	r := m.lives[life]
	if r == nil || r.member.Incarnation != incarnation || !r.initJob.open || r.initJob.handler != handler {
		return nil
	}
	return r
}

func (m *Machine) addRecord(r *record) {
	insert := func(list []*record) []*record {
		at := len(list)
		for at > 0 && list[at-1].member.Incarnation > r.member.Incarnation {
			at--
		}
		return slices.Insert(list, at, r)
	}

	m.records, m.names[r.member.Name] = insert(m.records), insert(m.names[r.member.Name])
	m.lives[r.member.Life] = r
}

func (m *Machine) removeRecord(life uint64) {
	old := m.lives[life]
	if old == nil {
		return
	}

	isOld, name := func(r *record) bool { return r == old }, old.member.Name
	delete(m.lives, life)
	m.records = slices.DeleteFunc(m.records, isOld)
	if m.names[name] = slices.DeleteFunc(m.names[name], isOld); len(m.names[name]) == 0 {
		delete(m.names, name)
	}
}

// markHeard records a sign of life.
func (m *Machine) markHeard(r *record) {
	r.heardAt = m.now
	if r.member.State == Suspect {
		r.member.State, r.member.Since = Alive, wallTime(m.lastCall)
		m.emitChange(r)
	}
	m.refuseContenders(r, m.cfg.TTL/10)
}

// refuseContenders refuses the sessions that wait for the name of r, which has proved to be alive.
// It spares those younger than minWait: a beat that arrives just after their join may have been
// sent before r's node died.
func (m *Machine) refuseContenders(r *record, minWait time.Duration) {
	for _, o := range m.names[r.member.Name] {
		if o != r && o.member.State == Joining &&
			o.member.Incarnation > r.member.Incarnation && m.now-o.joinedAt >= minWait {
			m.endSession(o, Left, fmt.Sprintf("the name %q belongs to a node that is %v (life %x): give this one another name, or stop that one", r.member.Name, r.member.State, r.member.Life))
		}
	}
}

// waitsForName reports whether an earlier live session holds r's name.
func (m *Machine) waitsForName(r *record) bool {
	return slices.ContainsFunc(m.names[r.member.Name], func(o *record) bool {
		return o != r && o.member.State.Live() && o.member.Incarnation < r.member.Incarnation
	})
}

// continueJoin starts the init event of a joining member, or admits a resuming one, if its name is free.
func (m *Machine) continueJoin(r *record) {
	switch {
	case r.member.State != Joining || r.initJob.open || m.waitsForName(r):
	case r.resume:
		m.admit(r)
	default:
		r.initJob = job{open: true, startedAt: m.now}
		m.raiseInit(r)
	}
}

// raiseInit assigns a member's init event to a handler. If no member handles the event, the member is
// admitted, unless the event was assigned before: then the member waits for another handler.
func (m *Machine) raiseInit(r *record) {
	h, found := m.assignHandler(KindJoin, &r.initJob)
	switch {
	case h != nil:
		if !r.initRaised {
			r.initRaised = true
			m.annotateChange(r, false)
		}
		m.effects = append(m.effects, NeedInit{Member: r.member, Handler: h.member})
	case !found && !r.initRaised:
		m.admit(r)
	}
}

// raiseLoss assigns a loss event to a handler, if one is available.
func (m *Machine) raiseLoss(l *loss) {
	if h, _ := m.assignHandler(KindLost, &l.job); h != nil {
		m.effects = append(m.effects, RaiseLost{Member: l.member, Handler: h.member})
	}
}

// assignHandler gives a job to the least loaded alive member that handles the kind and has not failed
// at the job. If there is none, a new round starts half a time-to-live later. found reports whether
// the kind has any handler, even one that cannot be used now.
func (m *Machine) assignHandler(kind string, j *job) (best *record, found bool) {
	for _, r := range m.records {
		if r.member.State != Alive && !r.adopted || r.member.State.Over() || !r.member.Handles(kind) {
			continue
		}
		found = true // an adopted member will soon join, or be lost
		if !r.adopted && !slices.Contains(j.tried, r.member.Life) && (best == nil || lessLoaded(&r.member, &best.member)) {
			best = r
		}
	}

	if best == nil {
		j.tried, j.handler, j.retryAt = nil, 0, m.now+m.cfg.TTL/2
		return nil, found
	}
	j.handler = best.member.Life
	return best, true
}

func lessLoaded(a, b *Member) bool {
	return cmp.Or(cmp.Compare(a.Load.InFlight, b.Load.InFlight), cmp.Compare(a.Load.CPU, b.Load.CPU), cmp.Compare(a.Name, b.Name)) < 0
}

// handlerFailed takes a job from its handler, which is not tried again in this round.
func (m *Machine) handlerFailed(j *job) {
	j.tried = append(j.tried, j.handler)
	j.handler = 0
}

func (m *Machine) admit(r *record) {
	r.member.State, r.member.Since = Alive, wallTime(m.lastCall)
	r.admitted, r.initRaised, r.initJob = true, false, job{}
	m.emitChange(r)
}

// endSession ends a session, passes on its name and its jobs, and raises the loss event if an
// admitted member was lost.
func (m *Machine) endSession(r *record, s State, reason string) {
	m.holders = m.holders.noteChange(&r.member, &Member{}, m.cfg.HasWork)
	r.member.State, r.member.Since, r.member.Reason = s, wallTime(m.lastCall), reason
	r.endedAt, r.initRaised, r.initJob = m.now, false, job{}
	m.emitChange(r)

	for _, o := range m.records {
		switch {
		case o.member.Name == r.member.Name:
			m.continueJoin(o)
		case o.initJob.open && o.initJob.handler == r.member.Life:
			m.handlerFailed(&o.initJob)
			m.raiseInit(o)
		}
	}
	for _, l := range m.losses {
		if l.job.handler == r.member.Life {
			m.handlerFailed(&l.job)
			m.raiseLoss(l)
		}
	}

	if s == Lost && r.admitted {
		l := &loss{member: r.member, job: job{startedAt: m.now}}
		// A loss that has no handler when it happens is not kept for handlers that join later.
		m.raiseLoss(l)
		if l.job.handler != 0 {
			m.losses = append(m.losses, l)
			m.annotateChange(r, true)
		}
	}
}

// wallTime returns now as it is after a round trip through JSON: in UTC, without a monotonic reading.
func wallTime(now time.Time) time.Time { return now.Round(0).UTC() }

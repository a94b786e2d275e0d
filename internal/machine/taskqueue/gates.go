package taskqueue

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// After UseGates, each kind has a gate with limits of its own (docs/adr/limits.md). They differ from an executor's
// Limits in what they count: tasks rather than leases, and real starts rather than the times of leases.
//
//   - A task is admitted with its first lease, if its gate lets it. It stays admitted until it ends, whether it
//     is leased, delayed or parked. Further leases need no admission.
//   - An admitted task is starting until the host calls MarkStarted, or the task is parked or ends. If it loses
//     its lease before that, it has to be admitted again.
//   - A nested task does not count for Gate.Running, nor for Gate.KeyRunning if it shares its key. It works in the
//     place of the task that waits for it.
//
// Both stages are part of a task's class. So the lanes keep admitted tasks apart from those that wait, a gate holds
// back whole classes, and the counts follow from the tasks when a snapshot is read. Keys are scoped by kind.

// Gate is the limits of one kind. Zero means none.
type Gate struct {
	Running    int     `json:"concurrency,omitempty"`     // admitted tasks
	Rate       float64 `json:"rate,omitempty"`            // starts a second
	KeyRunning int     `json:"key_concurrency,omitempty"` // as Running, for each key
	KeyRate    float64 `json:"key_rate,omitempty"`        // as Rate, for each key
}

// The bounds of a Gate's rates, per second.
const (
	MinGateRate = 1e-7
	MaxGateRate = 1e9
)

// HasRate reports whether starts are limited, for all tasks or for each key.
func (g Gate) HasRate() bool { return g.Rate != 0 || g.KeyRate != 0 }

// Stricter returns the lower value of each limit that either gate has.
func (g Gate) Stricter(o Gate) Gate {
	return Gate{lowerLimit(g.Running, o.Running), lowerLimit(g.Rate, o.Rate), lowerLimit(g.KeyRunning, o.KeyRunning), lowerLimit(g.KeyRate, o.KeyRate)}
}

func lowerLimit[N int | float64](a, b N) N { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// Limit names one of the limits of a Gate, as users write it.
type Limit string

// The limits.
const (
	LimitRunning    Limit = "Concurrency"
	LimitRate       Limit = "Rate"
	LimitKeyRunning Limit = "KeyConcurrency"
	LimitKeyRate    Limit = "KeyRate"
)

// gate is the state of one kind.
type gate struct {
	limits        Gate
	pace, keyPace pace // of limits
	usage         usage
	wishes        map[machine.Session]Gate // what the attached sessions have declared
}

func (g *gate) setLimits(l Gate) { g.limits, g.pace, g.keyPace = l, paceOf(l.Rate), paceOf(l.KeyRate) }

// gatedKey is the additional state of a key after UseGates.
type gatedKey struct {
	gate    *gate
	usage   usage
	unheard int // leases: see small_keys.go
}

// keyScope separates the kind from the key in the name of a gated key. No kind that a worker offers has it.
const keyScope = "/"

// UseGates gives each kind a gate from now on. It is part of the state. A task that was leased before has to be
// admitted at its next lease.
func (m *Machine[V]) UseGates() {
	d := m.dispatch
	if d.gates != nil {
		return
	}

	d.gates = map[string]*gate{}
	for _, c := range d.classes {
		c.gate = d.findOrAddGate(c.Kind)
	}
}

// SetLead lets a task be admitted so many ms before its share of a rate is free, which hides the time that its
// lease takes to reach the worker. The host must then hold the task back until EarliestStart. The lead is not part of
// the state: the host sets it again after a restore.
func (m *Machine[V]) SetLead(ms int64) { m.dispatch.lead = ms }

// EarliestStart returns when a task may start that the last operation has admitted, in ms.
func (m *Machine[V]) EarliestStart(t *Task[V]) int64 {
	g := t.lane.class.gate
	at := g.usage.sharesFreeAt(&g.pace, 0)
	if k := t.lane.flow.key.gated; k != nil {
		at = max(at, k.usage.sharesFreeAt(&g.keyPace, 0))
	}
	return at
}

// UsesGates reports whether UseGates was called, on this machine or before its snapshot.
func (m *Machine[V]) UsesGates() bool { return m.dispatch.gates != nil }

// findOrAddGate returns the gate of a kind, or nil before UseGates.
func (d *dispatcher[V]) findOrAddGate(kind string) *gate {
	g := d.gates[kind]
	if g == nil && d.gates != nil {
		g = &gate{}
		d.gates[kind] = g
	}
	return g
}

// newGatedKey returns the additional state of a key with a name, or nil if it needs none.
func (d *dispatcher[V]) newGatedKey(name string) *gatedKey {
	if kind, _, scoped := strings.Cut(name, keyScope); scoped && d.gates != nil {
		return &gatedKey{gate: d.findOrAddGate(kind)}
	}
	return nil
}

// dropUnusedGates drops the gates that have no state and to which nothing refers.
func (d *dispatcher[V]) dropUnusedGates() {
	used := map[*gate]bool{}
	for _, c := range d.classes {
		used[c.gate] = true
	}
	for _, k := range d.keys {
		if k.gated != nil {
			used[k.gated.gate] = true
		}
	}
	maps.DeleteFunc(d.gates, func(_ string, g *gate) bool { return !used[g] && !g.hasState() })
}

// hasState reports whether a gate differs from a new one in more than the counts of its tasks.
func (g *gate) hasState() bool { return g.limits != (Gate{}) || len(g.wishes) > 0 }

// DeclareGate records the limits that a session wants for a kind. Of all attached sessions, the strictest value of
// each limit counts. When the last one has ended, its limits stay. DeclareGate leases nothing, because SetOffer
// follows.
func (m *Machine[V]) DeclareGate(s machine.Session, kind string, l Gate) {
	g := m.dispatch.findOrAddGate(kind)
	if g.wishes == nil {
		g.wishes = map[machine.Session]Gate{}
	}
	g.wishes[s] = l
	m.dispatch.applyWishes(g)
}

// DeclaredKinds returns the kinds for which an attached session has called DeclareGate, sorted.
func (m *Machine[V]) DeclaredKinds() (kinds []string) {
	for kind, g := range m.dispatch.gates {
		if len(g.wishes) > 0 {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// EndDeclarations forgets what a session has declared, and reports whether that was anything. It leases nothing.
// ExpireSession does the same.
func (m *Machine[V]) EndDeclarations(s machine.Session) (hadAny bool) {
	d := m.dispatch
	for _, kind := range m.DeclaredKinds() {
		g := d.gates[kind]
		if _, declared := g.wishes[s]; declared {
			delete(g.wishes, s)
			d.applyWishes(g)
			hadAny = true
		}
	}
	return hadAny
}

// applyWishes puts the strictest of a gate's wishes into force, if there are any.
func (d *dispatcher[V]) applyWishes(g *gate) {
	var l Gate
	for _, wish := range g.wishes {
		l = l.Stricter(wish)
	}
	old := g.limits
	if len(g.wishes) == 0 || l == old {
		return
	}

	g.setLimits(l)
	if l.Rate != old.Rate {
		g.usage.changePace(&g.pace)
	}
	if l.KeyRate == old.KeyRate && l.KeyRunning == old.KeyRunning {
		return
	}

	// No limit blocks a key that has used nothing. So a backlog with a million keys need not be sorted.
	var keys []*key[V]
	for _, k := range d.keys {
		if k.gated != nil && k.gated.gate == g && !k.gated.usage.isZero() {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b *key[V]) int { return strings.Compare(a.name, b.name) })

	for _, k := range keys {
		if l.KeyRate != old.KeyRate {
			k.gated.usage.changePace(&g.keyPace)
		}
		d.updateBlocked(k)
		d.dropIfUnused(k)
	}
}

// limitFor returns the limit of all keys that keeps a task with a claim from being admitted now, if any. wait is
// how long that lasts, in ms; 0: until a task starts or ends.
func (g *gate) limitFor(c claim, now, lead int64) (l Limit, wait int64) {
	if g.limits.Running > 0 && c.depth() == 0 && g.usage.admitted >= g.limits.Running {
		return LimitRunning, 0
	}
	if open, wait := g.usage.allows(&g.pace, now, lead); !open {
		return LimitRate, wait
	}
	return "", 0
}

// limitFor is gate.limitFor for the limits of one key, whose wait is the key's own timer.
func (k *gatedKey) limitFor(c claim, now, lead int64) Limit {
	if most := k.gate.limits.KeyRunning; most > 0 && !c.sharesKey() && k.usage.admitted >= most {
		return LimitKeyRunning
	}
	if open, _ := k.usage.allows(&k.gate.keyPace, now, lead); !open {
		return LimitKeyRate
	}
	return ""
}

// isBlocked reports whether its key, or a limit of its action, keeps a lane out of its queue.
func (l *lane[V]) isBlocked() bool {
	return (l.flow.blocked && !l.class.Admitted) || l.isHeld() || l.limited > 0
}

// passesGate reports whether the gate of a lane, if it has one, lets the first task through now. If the gate opens
// by itself later, passesGate asks for a tick.
func (d *dispatcher[V]) passesGate(l *lane[V]) bool {
	if l.class.gate == nil || l.class.Admitted {
		return true
	}

	limit, wait := l.class.gate.limitFor(l.flow.rank.claim(), d.now, d.lead)
	if wait > 0 && len(l.class.groups) > 0 {
		d.rateDue = earlier(d.rateDue, d.now+wait)
	}
	return limit == ""
}

// nextThroughGate returns the lane whose turn it is, from the first one of a rank in its queue on. It returns nil if
// none of them may be served now.
func (d *dispatcher[V]) nextThroughGate(first *lane[V]) *lane[V] {
	switch {
	case first == nil || first.class.gate == nil:
		return first
	case !d.passesGate(first):
		return nil
	}
	return d.skipLargeKeys(first)
}

// admit admits a task that has just been leased.
func (d *dispatcher[V]) admit(t *Task[V]) {
	g, id := t.lane.class.gate, t.lane.class.classID
	id.Admitted, id.Starting = true, g.limits.HasRate()

	g.usage.takePace(&g.pace, d.now)
	if k := t.lane.flow.key.gated; k != nil {
		k.usage.takePace(&g.keyPace, d.now)
	}
	d.restage(t, id, t.lane.flow.rank)
}

// restage gives a task that is not in the list of a lane a class with other stages, and updates the counts.
func (d *dispatcher[V]) restage(t *Task[V], id classID, r rank) {
	old := t.lane
	t.lane = d.findOrAddLane(d.findOrAddClass(id), old.flow.key, r)
	old.countStages(-1)
	t.lane.countStages(+1)

	d.useLane(t.lane)
	d.unuseLane(old)
	d.updateBlocked(t.lane.flow.key)
}

// countStages adds a task of the lane to the counts of its gate and its key, or with n = -1 removes it.
func (l *lane[V]) countStages(n int) {
	c, claim := l.class, l.flow.rank.claim()
	if !c.Admitted {
		return
	}

	c.gate.usage.count(n, claim.depth() == 0, c.Starting)
	if k := l.flow.key.gated; k != nil {
		k.usage.count(n, !claim.sharesKey(), c.Starting)
	}
}

// MarkStarted records that a leased task has started by now. Its share of the rates is free one window later.
func (m *Machine[V]) MarkStarted(out *Out[V], t *Task[V]) {
	if t.State != Leased || !t.lane.class.Starting && t.recall&unheard == 0 {
		return
	}

	m.frozen.keep(t)
	m.dispatch.countUnheard(t, -1)
	t.recall &^= unheard
	m.dispatch.markStarted(t)
	m.leaseReady(out) // this also sets the time of the next tick
}

// markStarted ends the starting of a task that is not in the list of a lane, if it is starting.
func (d *dispatcher[V]) markStarted(t *Task[V]) {
	if id := t.lane.class.classID; id.Starting {
		id.Starting = false
		d.recordStart(t)
		d.restage(t, id, t.lane.flow.rank)
	}
}

func (d *dispatcher[V]) recordStart(t *Task[V]) {
	g := t.lane.class.gate
	g.usage.recordStart(&g.pace, d.now)
	if k := t.lane.flow.key.gated; k != nil {
		k.usage.recordStart(&g.keyPace, d.now)
	}
}

// Withdraw ends a task that has certainly not started, and never will. Its shares are free at once.
func (m *Machine[V]) Withdraw(out *Out[V], t *Task[V]) {
	m.frozen.keep(t)
	if t.State == Leased {
		m.endLease(t)
	} else {
		m.unqueue(t)
	}

	if id := t.lane.class.classID; id.Starting {
		id.Starting = false
		m.dispatch.restage(t, id, t.lane.flow.rank)
	}
	m.end(out, t, NeverRan, CauseCancelled)
}

// Finish ends a leased task that may have started.
func (m *Machine[V]) Finish(out *Out[V], t *Task[V]) {
	m.frozen.keep(t)
	m.endLease(t)
	m.end(out, t, OK, CauseReported)
}

// LeaseReady leases what can be leased. It follows a series of Withdraw and Finish, which lease nothing.
func (m *Machine[V]) LeaseReady(out *Out[V]) { m.leaseReady(out) }

// leaveGate frees the place of a task that ends. If the task becomes ready again, it has to be admitted again.
func (d *dispatcher[V]) leaveGate(t *Task[V]) {
	id := t.lane.class.classID
	if d.gates == nil || !id.Admitted && t.Depth() == 0 {
		return
	}

	if id.Starting { // it may have started at any time until now
		d.recordStart(t)
	}
	id.Admitted, id.Starting = false, false
	d.restage(t, id, rankOf(t.Priority(), 0))
}

// returnToGate takes back the admission of a task whose lease has ended while it was starting. It may be long until
// a worker can take the task again. If it kept its share of a rate, it would hold up the others. If it kept its
// admission without the share, it would later start beside them.
func (d *dispatcher[V]) returnToGate(t *Task[V]) {
	if id := t.lane.class.classID; id.Starting {
		d.recordStart(t) // it may have started at any time until now
		id.Admitted, id.Starting = false, false
		d.restage(t, id, t.lane.flow.rank)
	}
}

// bypassGate lets an ended task be leased again without waiting or counting.
func (d *dispatcher[V]) bypassGate(t *Task[V]) {
	if id := t.lane.class.classID; d.gates != nil {
		id.Admitted = true
		d.restage(t, id, rankOf(t.Priority(), claimOf(1, true)))
	}
}

// IsBeforeGate reports whether a task is ready, and has yet to be admitted.
func (t *Task[V]) IsBeforeGate() bool { return t.State == Ready && !t.lane.class.Admitted }

// LimitOf returns the limit for which a task waits, or "" if it waits for none.
func (m *Machine[V]) LimitOf(t *Task[V]) Limit {
	c, claim := t.lane.class, t.lane.flow.rank.claim()
	if t.State != Ready || !c.waitsAtGate() {
		return ""
	}

	if k := t.lane.flow.key.gated; k != nil {
		if l := k.limitFor(claim, m.now, m.dispatch.lead); l != "" {
			return l
		}
	}
	l, _ := c.gate.limitFor(claim, m.now, m.dispatch.lead)
	return l
}

// isLimited reports whether the tasks of a class have yet to pass a gate that has limits.
func (c *class[V]) isLimited() bool {
	return c.gate != nil && !c.Admitted && c.gate.limits != (Gate{})
}

// waitsAtGate reports whether the ready tasks of a class wait for limits, rather than for a worker.
func (c *class[V]) waitsAtGate() bool { return c.isLimited() && len(c.groups) > 0 }

// waitsForLimits is waitsAtGate, but also counts the limits for which tasks wait at their workers.
func (c *class[V]) waitsForLimits() bool { return c.waitsAtGate() || c.limited > 0 }

// GateStats is the state of a gate that has limits.
type GateStats struct {
	Kind    string `json:"kind"`
	Limits  Gate   `json:"limits"`
	Running int    `json:"running"`          // tasks that count for Gate.Running
	Waiting int    `json:"waiting"`          // ready tasks that are not admitted
	Oldest  int64  `json:"oldest,omitempty"` // since when the first of those has been ready, in ms; see sampleLanes
}

// GateStats returns the gates that have limits, sorted by kind.
func (m *Machine[V]) GateStats() (all []GateStats) {
	d := m.dispatch
	index := map[*gate]int{}
	for _, kind := range slices.Sorted(maps.Keys(d.gates)) {
		if g := d.gates[kind]; g.limits != (Gate{}) {
			index[g] = len(all)
			all = append(all, GateStats{Kind: kind, Limits: g.limits, Running: g.usage.admitted})
		}
	}
	if len(all) == 0 || d.ready == 0 {
		return all
	}

	for _, c := range d.classes {
		if c.isLimited() {
			all[index[c.gate]].Waiting += c.ready
		}
	}
	d.sampleLanes(func(l *lane[V]) {
		if t := l.tasks.first; t != nil && l.class.isLimited() {
			s := &all[index[l.class.gate]]
			s.Oldest = earlier(s.Oldest, t.Since)
		}
	})
	return all
}

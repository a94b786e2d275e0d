package taskqueue

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// DefaultCapacity is the Limits.Capacity that nodes send if the program has set none.
const DefaultCapacity = 1_000_000

// wish is the limits that a session has asked for. It lasts as long as the session is attached.
type wish struct {
	session machine.Session
	limits  Limits
}

// Configure sets other limits. Queued and leased tasks stay as they are.
func (m *Machine[V]) Configure(out *Out[V], l Limits) {
	m.setLimits(l)
	m.settle(out)
}

func (m *Machine[V]) setLimits(l Limits) {
	m.limits, m.limitsSet = l.clamped(), true
	m.dispatch.configure(m.limits)
	m.evictEnded()
}

// ConfigureBy is Configure for a session. After UseDeployRules, a limit that l leaves out stays as other sessions
// have set it, until they end.
func (m *Machine[V]) ConfigureBy(out *Out[V], s machine.Session, l Limits) {
	if m.deployRules {
		m.wishes = slices.DeleteFunc(m.wishes, func(w wish) bool { return w.session == s })
		m.wishes = append(m.wishes, wish{s, l.clamped()})
		l = m.combinedWishes()
	}
	m.Configure(out, l)
}

// endWish forgets what a session has asked for. Its limits end with it only if a worker has asked for others since,
// as the next release does. Otherwise the workers may merely be restarting, or the session has submitted a backlog
// for which the limits are meant, and a shorter Retain would forget results for good.
func (m *Machine[V]) endWish(s machine.Session) {
	i := slices.IndexFunc(m.wishes, func(w wish) bool { return w.session == s })
	if i < 0 {
		return
	}

	with := m.combinedWishes()
	m.wishes = slices.Delete(m.wishes, i, i+1)
	overruled := slices.ContainsFunc(m.wishes[i:], func(w wish) bool { return m.IsWorker(w.session) })
	if without := m.combinedWishes(); overruled && without != with {
		m.setLimits(without)
	}
}

// combinedWishes returns each limit as the latest wish that has it sets it.
func (m *Machine[V]) combinedWishes() (all Limits) {
	for _, w := range m.wishes {
		l := w.limits
		if all.Capacity == 0 || l.Capacity != 0 && l.Capacity != DefaultCapacity {
			all.Capacity = l.Capacity
		}
		if l.Rate != 0 {
			all.Rate, all.RateCost, all.Burst = l.Rate, l.RateCost, l.Burst
		}
		if l.KeyRate != 0 {
			all.KeyRate, all.KeyRateCost = l.KeyRate, l.KeyRateCost
		}

		all.Running, all.KeyRunning = cmp.Or(l.Running, all.Running), cmp.Or(l.KeyRunning, all.KeyRunning)
		all.Retain, all.MaxRetained = cmp.Or(l.Retain, all.Retain), cmp.Or(l.MaxRetained, all.MaxRetained)
		all.RetainFailed = cmp.Or(l.RetainFailed, all.RetainFailed)
		all.MaxLosses, all.Sticky = cmp.Or(l.MaxLosses, all.MaxLosses), all.Sticky || l.Sticky
	}
	return all
}

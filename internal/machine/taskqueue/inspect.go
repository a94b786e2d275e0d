package taskqueue

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// Unfinished returns how many tasks have not ended, without those that wait for room.
func (m *Machine[V]) Unfinished() int {
	return m.counts[Delayed] + m.counts[Ready] + m.counts[Leased] + m.counts[Parked]
}

// Known returns how many tasks there are, including ended ones that are kept, without those that
// wait for room.
func (m *Machine[V]) Known() int { return m.Unfinished() + m.counts[Ended] }

// LastNumber returns the number of the last task.
func (m *Machine[V]) LastNumber() uint64 { return m.lastNumber }

// TotalEnded returns how many tasks have ended since the executor began.
func (m *Machine[V]) TotalEnded() uint64 { return m.totalEnded }

// Failures returns how many failed attempts workers have reported since the machine was created or
// restored. No decision depends on it, so replicas may differ.
func (m *Machine[V]) Failures() uint64 { return m.failures }

// Unused reports whether a new machine could take the place of this one: it has no task, schedule,
// batch or worker, nobody waits, it is not paused, and its limits are those of New.
func (m *Machine[V]) Unused() bool {
	return m.Known() == 0 && m.waiting.first == nil && len(m.schedules) == 0 && len(m.batches) == 0 &&
		len(m.dispatch.workers) == 0 && !m.limitsSet && m.paused == ""
}

// Stats is the state of an executor in numbers.
type Stats struct {
	Blocked      int // tasks that wait for room
	Delayed      int
	Ready        int // also those that are set aside
	Leased       int
	Parked       int
	Ended        int // and still kept
	Workers      int
	Slots        int // of all workers
	QuietWorkers int
	Total        uint64 // tasks that have ended since the executor began
	Oldest       int64  // when the oldest ready task was submitted, about, in ms; 0: there is none
	Paused       string // the reason; empty: the executor is not paused
	Schedules    int
	Unserved     []string  // kinds with ready tasks that no worker offers, sorted, at most 16; also those of held schedules
	Backlogs     []Backlog // the 16 that have stood still for longest

	Hung       int       // leased tasks with that condition
	OldestHung *Trouble  // nil: there is none
	Failed     uint64    // tasks that have failed for good
	LastFailed []Trouble // the latest 16 of them, unless they were retried; the latest is last
}

// Backlog is the ready tasks of one kind.
type Backlog struct {
	Kind  string `json:"kind"`
	Ready int    `json:"ready"`
	Moved int64  `json:"moved"` // when one was last leased, or else when the first became ready, in ms
}

// maxUnserved is how many kinds Stats names.
const maxUnserved = 16

// Stats returns the state of the executor in numbers. It takes time by the number of classes and workers.
func (m *Machine[V]) Stats() Stats {
	d := m.dispatch
	s := Stats{
		Blocked: m.waiting.tasks, Delayed: m.counts[Delayed], Ready: m.counts[Ready] + d.setAside,
		Leased: m.counts[Leased] - d.setAside, Parked: m.counts[Parked], Ended: m.counts[Ended],
		Slots: d.slots, Total: m.totalEnded,
		Oldest: d.oldestReady(), Paused: m.paused, Schedules: len(m.schedules),
		Hung: d.hung, OldestHung: d.oldestHung(), Failed: m.totalFailed, LastFailed: slices.Clone(m.lastFailed),
	}

	for _, w := range d.workers {
		if w.main != w {
			continue
		}
		s.Workers++
		if w.quiet {
			s.QuietWorkers++
		}
	}

	unserved := d.unservedKinds()
	for _, schedule := range m.schedules {
		if schedule.Held {
			unserved = append(unserved, schedule.Spec.Kind)
		}
	}
	slices.Sort(unserved)
	unserved = slices.Compact(unserved)

	backlogs := d.backlogs()
	s.Unserved, s.Backlogs = unserved[:min(len(unserved), maxUnserved)], backlogs[:min(len(backlogs), maxUnserved)]
	return s
}

// backlogs returns the kinds that have ready tasks, the one that has stood still for longest first. Tasks
// that wait for limits or for the holder of their key do not count.
func (d *dispatcher[V]) backlogs() (all []Backlog) {
	byKind := map[string]Backlog{}
	for _, c := range d.classes {
		if c.ready > c.held && !c.waitsForLimits() {
			b := byKind[c.Kind]
			byKind[c.Kind] = Backlog{Kind: c.Kind, Ready: b.Ready + c.ready - c.held, Moved: max(b.Moved, c.moved)}
		}
	}
	return slices.SortedFunc(maps.Values(byKind), func(a, b Backlog) int {
		return cmp.Or(cmp.Compare(a.Moved, b.Moved), strings.Compare(a.Kind, b.Kind))
	})
}

// unservedKinds returns the kinds that have ready tasks and no worker.
func (d *dispatcher[V]) unservedKinds() (kinds []string) {
	for _, c := range d.classes {
		if c.ready > 0 && len(c.groups) == 0 {
			kinds = append(kinds, c.Kind)
		}
	}
	return kinds
}

// oldestReady returns the earliest submission time among the heads of sampleLanes, or 0 if no task
// is ready. Tasks that wait for the limits of their kind, or for the holder of their key, do not count.
func (d *dispatcher[V]) oldestReady() (at int64) {
	if d.ready == 0 {
		return 0
	}

	d.sampleLanes(func(l *lane[V]) {
		if t := l.tasks.first; t != nil && !l.class.waitsForLimits() && !l.isHeld() {
			at = earlier(at, t.Submitted)
		}
	})
	return at
}

// IsWorker reports whether a session is a worker.
func (m *Machine[V]) IsWorker(s machine.Session) bool {
	known, _ := m.dispatch.findWorker(s)
	return known
}

// WorkerStats is the state of a worker.
type WorkerStats struct {
	Session machine.Session
	Slots   int
	Leased  int // tasks
	Quiet   bool
}

// Workers returns the workers, sorted by session.
func (m *Machine[V]) Workers() []WorkerStats {
	sessions := m.dispatch.sortedSessions()
	all := make([]WorkerStats, 0, len(sessions))
	for _, s := range sessions {
		stats := WorkerStats{Session: s}
		parts := m.dispatch.workersOf(s)
		for _, w := range parts {
			stats.Slots, stats.Leased, stats.Quiet = stats.Slots+w.offer.Slots, stats.Leased+w.leased, w.quiet
		}
		if parts != nil {
			all = append(all, stats)
		}
	}
	return all
}

// Filter says which tasks a page has. Fields that are zero match all tasks.
type Filter struct {
	State  string // one of StateNames, or NotOK
	Kind   string
	Key    string
	Prefix string // of the ID

	Keep func(number uint64) bool // for what only the host knows of a task
}

// NotOK is the Filter.State for tasks that have ended with another outcome than OK, or with OK and a
// message: a run may report OK although it was undone. Older hubs find none.
const NotOK = "not ok"

// IsNotOK reports whether a task matches NotOK.
func (t *Task[V]) IsNotOK() bool {
	h := t.History()
	return t.State == Ended && (t.Outcome != OK || len(h) > 0 && h[len(h)-1].Outcome == OK && h[len(h)-1].Message != "")
}

// Matches reports whether a task passes a filter.
func Matches[V any](f *Filter, t *Task[V]) bool {
	return (f.State == "" || f.State == t.StateName() || f.State == "ended" && t.State == Ended || f.State == NotOK && t.IsNotOK()) &&
		(f.Kind == "" || f.Kind == t.Kind()) &&
		(f.Key == "" || f.Key == t.Key()) &&
		strings.HasPrefix(t.ID, f.Prefix) &&
		(f.Keep == nil || f.Keep(t.Number))
}

// Page returns the first n tasks that match a filter and have numbers above cursor, by number. next
// is the cursor of the next page; 0: there is none. A page looks at 100 tasks for each of n at
// most, so it may have fewer than n although others follow.
func (m *Machine[V]) Page(f Filter, cursor uint64, n int) (tasks []*Task[V], next uint64) {
	return page(m.byNumber.above(cursor), &f, cursor, n)
}

// PageNewestFirst is as Page, from the highest number to the lowest: its tasks have numbers below
// cursor; 0: any.
func (m *Machine[V]) PageNewestFirst(f Filter, cursor uint64, n int) (tasks []*Task[V], next uint64) {
	return page(m.byNumber.below(cursor), &f, cursor, n)
}

// maxPageSearch is how many tasks a page looks at for each that it may have.
const maxPageSearch = 100

func page[V any](tasks iter.Seq[*Task[V]], f *Filter, cursor uint64, n int) (matching []*Task[V], next uint64) {
	looked := 0
	for t := range tasks {
		if looked == maxPageSearch*n || len(matching) == n {
			return matching, cursor
		}

		looked++
		cursor = t.Number
		if Matches(f, t) {
			matching = append(matching, t)
		}
	}
	return matching, 0
}

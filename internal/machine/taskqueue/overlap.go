package taskqueue

import (
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A schedule is blocked while any of its tasks is open, which means that the task has not ended. The IDs tell which
// tasks those are (Task.Schedule). Remembering the latest task instead would miss one that an operator retries, and
// those that began before the schedule had its policy.

// Overlap says what a schedule does with a time that comes while it is blocked. The numbers are stored.
type Overlap uint8

// The policies.
const (
	OverlapAllow   Overlap = iota // the task is submitted all the same
	OverlapSkip                   // the time gets no task
	OverlapWait                   // the first such time is pending; with CatchUpAll the others follow, one by one
	OverlapReplace                // the latest such time is pending, and the open tasks are cancelled
)

func overlapNames() []string { return []string{"", "skip", "wait", "replace"} }

// String returns the word that users write for the policy.
func (o Overlap) String() string { return overlapNames()[o] }

// ParseOverlap is the inverse of Overlap.String.
func ParseOverlap(name string) (o Overlap, ok bool) {
	i := slices.Index(overlapNames(), name)
	return Overlap(max(i, 0)), i >= 0
}

// DropsTimes reports whether the policy contradicts CatchUpAll, which gives each time a task.
func (o Overlap) DropsTimes() bool { return o == OverlapSkip || o == OverlapReplace }

// ScheduleExtension has the fields of a schedule that hubs below feature level 9 do not know.
type ScheduleExtension struct {
	Overlap Overlap
	Raising string // for the host: what the schedule says about its runs beyond its Spec

	Pending   int64  // the time whose task is submitted when the schedule is no longer blocked; 0: none
	Skipped   uint64 // how many times got no task of their own
	cancelled uint64 // the number of the task that was last cancelled for Pending

	declaration // hubs below feature level 11 do not know this either
}

// The tags of an encoded ScheduleExtension.
const (
	tagOverlap = 1 + iota
	tagRaising
	tagPending
	tagSkipped
	tagCancelled
	tagDeclarers
	tagOrphaned // its presence stands for declaration.ofProgram
	tagInputSum
)

// IsZero reports whether hubs of all levels can keep the schedule.
func (e *ScheduleExtension) IsZero() bool { return *e == ScheduleExtension{} }

func (e *ScheduleExtension) encode() []byte {
	b := binenc.AppendUintField(nil, tagOverlap, uint64(e.Overlap))
	b = binenc.AppendField(b, tagRaising, e.Raising)
	b = binenc.AppendUintField(b, tagPending, uint64(e.Pending))
	b = binenc.AppendUintField(b, tagSkipped, e.Skipped)
	b = binenc.AppendUintField(b, tagCancelled, e.cancelled)
	if e.declarers != "" {
		b = binenc.AppendField(b, tagDeclarers, e.declarers)
	}
	if e.ofProgram {
		b = binenc.AppendUintField(b, tagOrphaned, uint64(e.orphaned))
	}
	if e.inputSum != 0 {
		b = binenc.AppendUintField(b, tagInputSum, e.inputSum)
	}
	return b
}

func (r *reader) scheduleExtension() ScheduleExtension {
	b := r.Bytes()
	overlap, pending := binenc.UintField(b, tagOverlap), binenc.UintField(b, tagPending)
	raising, _ := binenc.Field(b, tagRaising)

	e := ScheduleExtension{
		Overlap: Overlap(overlap), Raising: string(raising),
		Pending: int64(pending), Skipped: binenc.UintField(b, tagSkipped), cancelled: binenc.UintField(b, tagCancelled),
	}
	declarers, _ := binenc.Field(b, tagDeclarers)
	e.inputSum = binenc.UintField(b, tagInputSum)
	_, e.ofProgram = binenc.Field(b, tagOrphaned)
	e.declarers, e.orphaned = string(declarers), int64(min(binenc.UintField(b, tagOrphaned), MaxTime))

	r.require(overlap <= uint64(OverlapReplace) && pending <= MaxTime && !e.IsZero())
	return e
}

// overlapState is the part of a Machine that concerns the tasks of schedules. Snapshots do not have it.
type overlapState[V any] struct {
	openTasks map[string][]uint64 // by the name of a schedule, which may be gone: the numbers, ascending
	hostWork  []ScheduleWork[V]   // see TakeScheduleWork
}

// ScheduleWork is what the host must do with a task of a schedule, because only the host knows what a run is.
type ScheduleWork[V any] struct {
	Task     *Task[V]
	Schedule *Schedule[V]
	Cancel   bool // cancel the task; otherwise it is new, and gets the schedule's Raising
}

// TakeScheduleWork returns the work that has come up since the last call. The host does it before it sends the
// effects of an operation.
func (m *Machine[V]) TakeScheduleWork() (work []ScheduleWork[V]) {
	work, m.hostWork = m.hostWork, nil
	return work
}

// noteOpen enters a task that is new, or has ended and goes on again, into openTasks.
func (m *Machine[V]) noteOpen(t *Task[V]) {
	name := t.Schedule()
	if name == "" {
		return
	}

	if m.openTasks == nil {
		m.openTasks = map[string][]uint64{}
	}
	i, _ := slices.BinarySearch(m.openTasks[name], t.Number)
	m.openTasks[name] = slices.Insert(m.openTasks[name], i, t.Number)
}

// noteEnded takes a task out of openTasks. What its schedule does next is left to a tick, which is due at once: this
// is the middle of another operation.
func (m *Machine[V]) noteEnded(t *Task[V]) {
	if len(m.openTasks) == 0 {
		return
	}

	name := t.Schedule()
	open := m.openTasks[name]
	switch i, found := slices.BinarySearch(open, t.Number); {
	case !found:
		return
	case len(open) == 1:
		delete(m.openTasks, name)
	case i == 0: // a backlog ends in this order, and must not be copied for each task
		m.openTasks[name] = open[1:]
	default:
		m.openTasks[name] = slices.Delete(open, i, i+1)
	}

	switch s := m.schedules[name]; {
	case s == nil:
	case s.declaration != (declaration{}):
		m.wakePending()
	case m.canAdvancePending(s):
		m.scheduleTime = earlier(m.scheduleTime, s.Pending)
	}
}

// reopen takes an ended task out of its list because it goes on. The caller then queues it.
func (m *Machine[V]) reopen(t *Task[V]) {
	m.unretain(t)
	m.noteOpen(t)
	if t.rare != nil {
		t.rare.retainFailed = 0
	}

	// A task that has ended without a lease must not await its first one again, or Postpone could replace its value.
	if m.UsesGates() {
		t.Epoch = max(t.Epoch, 1)
	}
}

// Blocker returns the oldest open task of a schedule whose tasks must not overlap, or nil. The caller must not
// change the task.
func (m *Machine[V]) Blocker(s *Schedule[V]) *Task[V] {
	if s.Overlap == OverlapAllow {
		return nil
	}
	if oldest := m.oldestOpenTask(s); oldest != 0 {
		return m.byNumber.find(oldest)
	}
	return nil
}

// waitsInLine reports whether Next stays due until the pending time has its task.
func (s *Schedule[V]) waitsInLine() bool { return s.CatchUpAll && s.Pending != 0 && s.Next != 0 }

// submitOrHoldBack handles a time that has come.
func (m *Machine[V]) submitOrHoldBack(out *Out[V], s *Schedule[V], at int64) {
	switch {
	case m.Blocker(s) == nil:
		m.submitScheduled(out, s, scheduledID(s.Name, at), at)
	case s.Overlap == OverlapSkip, s.Overlap == OverlapWait && s.Pending != 0:
		s.Skipped++
	default:
		s.skipPending()
		s.Pending = at
		m.advancePending(out, s)
	}
}

// skipPending gives up the pending time, if there is one.
func (s *Schedule[V]) skipPending() {
	if s.Pending != 0 {
		s.Pending, s.cancelled, s.Skipped = 0, 0, s.Skipped+1
	}
}

// canAdvancePending reports whether advancePending has something to do.
func (m *Machine[V]) canAdvancePending(s *Schedule[V]) bool {
	if s.Pending == 0 {
		return false
	}
	t := m.Blocker(s)
	return t == nil || s.Overlap == OverlapReplace && t.Number != s.cancelled
}

// advancePending submits the task of the pending time, or has the next task cancelled that is in its way. Tasks are
// cancelled one after the other, so that a long backlog cannot stall the host.
func (m *Machine[V]) advancePending(out *Out[V], s *Schedule[V]) {
	if !m.canAdvancePending(s) {
		return
	}

	if t := m.Blocker(s); t != nil {
		m.frozen.keep(t)
		s.cancelled, m.hostWork = t.Number, append(m.hostWork, ScheduleWork[V]{Task: t, Schedule: s, Cancel: true})
		return
	}

	at := s.Pending
	s.Pending, s.cancelled = 0, 0
	m.submitScheduled(out, s, scheduledID(s.Name, at), at)
}

// RunSchedule submits an extra task of a schedule, with the ID that RunNowID gives for a time, unless there is one.
// It returns ErrNoSchedule, ErrInvalid for an impossible time, and ErrConflict while the schedule is blocked.
func (m *Machine[V]) RunSchedule(out *Out[V], name string, at int64) error {
	s, id := m.schedules[name], RunNowID(name, at)
	switch {
	case s == nil:
		return ErrNoSchedule
	case !validTime(at) || len(id) > m.longestID():
		return ErrInvalid
	case m.findAnywhere(id) != nil: // the request was sent again
		return nil
	case m.Blocker(s) != nil:
		return ErrConflict
	}

	m.submitScheduled(out, s, id, m.now)
	m.updateScheduleTime()
	m.settle(out)
	return nil
}

// BlockedSchedule describes a schedule that has held back a time for a task that is still open.
type BlockedSchedule struct {
	Name   string `json:"name"`
	Task   string `json:"task"` // its ID
	Parked bool   `json:"parked,omitempty"`
}

// BlockedSchedules returns at most MaxTroubles schedules that are not paused: first those whose task is parked, and
// otherwise by name.
func (m *Machine[V]) BlockedSchedules() []BlockedSchedule {
	if len(m.openTasks) == 0 {
		return nil
	}

	var parked, others []BlockedSchedule
	for _, s := range m.Schedules() {
		switch t := m.Blocker(s); {
		case t == nil || s.Paused:
		case t.State == Parked:
			parked = append(parked, BlockedSchedule{s.Name, t.ID, true})
		case s.Pending != 0 || s.Last > t.Submitted:
			others = append(others, BlockedSchedule{s.Name, t.ID, false})
		}
	}
	all := slices.Concat(parked, others)
	return all[:min(len(all), MaxTroubles)]
}

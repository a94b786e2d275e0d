package taskqueue

import (
	"maps"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine"
)

// Schedule submits a task again and again. Times are in ms since 1970.
//
// The machine cannot read timetables. It keeps the schedule's next time only. When that has come,
// it submits the task and asks a session, by AskNextTime, for the time that follows.
type Schedule[V any] struct {
	Name      string
	Timetable string // sessions parse it; the machine does not
	Spec      Spec   // of the tasks; the ID of each is Name@ and its time
	Val       V      // the input of each task
	Next      int64  // when the next task is due; 0: a session is asked for it
	Last      int64  // when the last task was due; 0: none was yet

	// AskedAfter is the time in the question to sessions while Next is 0: they answer with the first time
	// after it.
	AskedAfter int64

	// What becomes of times at which no task could be submitted. By default, one task makes up for all of
	// them.
	SkipMissed bool // times that are more than a minute ago are left out
	CatchUpAll bool // the first missed time and each of the last day get a task

	Paused bool // no task is submitted for times that come while the schedule is paused

	// Held says that Next has come while no worker could run the task, or no session declared the schedule. The
	// time stays due until that changes, and then counts as missed. Tasks that were submitted meanwhile would all begin at once.
	Held bool

	ScheduleExtension
}

// RunNowID returns the ID of a task that runs a schedule at an extra time, in ms.
func RunNowID(schedule string, at int64) string {
	return scheduledID(schedule, at) + "-now"
}

// scheduledID returns the ID of the task that a schedule submits for a time.
func scheduledID(schedule string, at int64) string {
	return schedule + "@" + strconv.FormatInt(at, 10)
}

// How late a time may be, in ms, before a schedule leaves it out.
const (
	skipAfter     = 60_000     // with SkipMissed
	catchUpWithin = 86_400_000 // with CatchUpAll; the first missed time gets a task however late it is
)

// maxTimetable is how long Schedule.Timetable may be, in bytes.
const maxTimetable = 1024

// maxScheduleName leaves room in a task's ID for the time that follows the name.
const maxScheduleName = maxText - 24

// The session that is asked for a time may never answer: its version may not know the timetable's
// syntax, or it hangs. So others are asked in turn: every askInterval in the first minute after the
// schedule was due last, then every minute. The turns follow from the schedule alone, so that all
// hubs agree on them and snapshots need not have them.
const (
	askInterval     = 5_000
	slowAskInterval = 60_000
)

// askTurn returns how many sessions were to be asked by now for the time that follows last.
func askTurn(last, now int64) int64 {
	since := max(now-last, 0)
	return min(since, slowAskInterval)/askInterval + max(since-slowAskInterval, 0)/slowAskInterval
}

// nextAskTime returns when askTurn grows next.
func nextAskTime(last, now int64) int64 {
	interval := int64(askInterval)
	if now-last >= slowAskInterval {
		interval = slowAskInterval
	}
	return last + (max(now-last, 0)/interval+1)*interval
}

// PutSchedule adds a schedule, or replaces the one of the same name. A program does this at each
// start, so nothing is forgotten: a replaced schedule stays paused, keeps its Last and what it has
// held back or skipped, and also its Next if the timetable is the same.
// If Next is 0, a session is asked for it. PutSchedule returns
// ErrInvalid if the schedule is not valid.
func (m *Machine[V]) PutSchedule(out *Out[V], s Schedule[V]) error {
	s.AskedAfter, s.Held = 0, false
	s.Pending, s.Skipped, s.cancelled, s.declaration = 0, 0, 0, declaration{}
	if s.CatchUpAll && s.Overlap.DropsTimes() {
		return ErrInvalid
	}
	if s.Name == "" || len(s.Name) > maxScheduleName || len(s.Timetable) > maxTimetable || s.Spec.validate(maxText) != nil || !s.validTimes() {
		return ErrInvalid
	}

	if old := m.schedules[s.Name]; old != nil {
		s.Last, s.Paused = max(s.Last, old.Last), old.Paused
		s.Pending, s.Skipped, s.cancelled, s.declaration = old.Pending, old.Skipped, old.cancelled, old.declaration
		if s.Overlap == OverlapSkip {
			s.skipPending()
		}
		if s.Timetable == old.Timetable {
			s.Next, s.AskedAfter = old.Next, old.AskedAfter
		}
	}
	m.schedules[s.Name] = &s
	if s.Next == 0 {
		m.askNextTime(out, &s, 0)
	}

	m.fireSchedules(out)
	m.settle(out)
	return nil
}

func (s *Schedule[V]) validTimes() bool {
	return validTime(s.Next) && validTime(s.Last) && validTime(s.AskedAfter)
}

// RemoveSchedule removes a schedule. Its tasks stay. It returns ErrNoSchedule if there is no such
// schedule.
func (m *Machine[V]) RemoveSchedule(name string) error {
	if m.schedules[name] == nil {
		return ErrNoSchedule
	}
	delete(m.schedules, name)
	m.updateScheduleTime()
	return nil
}

// SetSchedulePaused pauses or resumes a schedule. A paused schedule submits nothing, and times that
// come meanwhile are left out. It returns ErrNoSchedule if there is no such schedule.
func (m *Machine[V]) SetSchedulePaused(out *Out[V], name string, paused bool) error {
	s := m.schedules[name]
	if s == nil {
		return ErrNoSchedule
	}
	if !paused && m.awaitsDeclarer(s) { // the operator wants it to stay
		m.ForgetDeclarations(name)
	}
	if s.Paused == paused {
		return nil
	}

	s.Paused, s.Held = paused, false
	s.skipPending()
	if !paused && s.Next <= m.now { // leave out what was due meanwhile
		s.Last, s.Next, s.AskedAfter = max(s.Last, m.now), 0, 0
		m.askNextTime(out, s, 0)
	}
	m.updateScheduleTime()
	return nil
}

// NextTimeUnknown is the answer to AskNextTime of a session that cannot read the timetable.
const NextTimeUnknown = -1

// SetNextTime handles the answer to an AskNextTime effect: the next time of the schedule; 0 if
// there is none, and the schedule is removed; or NextTimeUnknown, and another session is asked.
// last is the schedule's Last in the question. An answer to an earlier question changes nothing.
func (m *Machine[V]) SetNextTime(out *Out[V], name string, last, next int64) {
	s := m.schedules[name]
	if s == nil || s.Next != 0 || s.Last != last || next < NextTimeUnknown || next > MaxTime {
		return
	}

	switch next {
	case NextTimeUnknown:
		m.askNextTime(out, s, 0)
	case 0:
		delete(m.schedules, name)
	default:
		s.Next, s.AskedAfter = next, 0
		m.fireSchedules(out)
		m.settle(out)
	}
}

// CountMissedTimes is called before SetNextTime with the number of times that its answer passes over.
func (m *Machine[V]) CountMissedTimes(name string, last int64, missed uint64) {
	if s := m.schedules[name]; s != nil && s.Next == 0 && s.Last == last {
		s.Skipped += missed
	}
}

// AskNextTimes asks again for each next time that is not known, because a session has come that may
// know it.
func (m *Machine[V]) AskNextTimes(out *Out[V]) {
	for _, s := range m.Schedules() {
		if s.Next == 0 {
			m.askNextTime(out, s, 0)
		}
	}
}

// askNextTime asks a session for the next time of a schedule, after turn others have not answered.
// However late the answer comes, the question stays the same. So times that come before the answer
// are missed times, and treated as such.
func (m *Machine[V]) askNextTime(out *Out[V], s *Schedule[V], turn int64) {
	if s.AskedAfter == 0 {
		s.AskedAfter = max(m.now, s.Last)
		if s.CatchUpAll && s.Last != 0 {
			s.AskedAfter = max(s.Last, m.now-catchUpWithin)
		}
	}
	out.addDetails(AskNextTime, machine.Who{}, Details[V]{Schedule: s, Turn: turn})
}

// Schedules returns the schedules, sorted by name.
func (m *Machine[V]) Schedules() []*Schedule[V] {
	all := make([]*Schedule[V], 0, len(m.schedules))
	for _, name := range slices.Sorted(maps.Keys(m.schedules)) {
		all = append(all, m.schedules[name])
	}
	return all
}

// updateScheduleTime finds out when the first schedule is due, or when the next session is to be
// asked for a time.
func (m *Machine[V]) updateScheduleTime() {
	m.scheduleTime = 0
	for _, s := range m.schedules {
		if m.canAdvancePending(s) {
			m.scheduleTime = earlier(m.scheduleTime, s.Pending)
		}
		if s.Paused || s.Held || s.waitsInLine() {
			continue
		}
		at := s.Next
		if at == 0 {
			at = nextAskTime(s.Last, m.now)
		}
		m.scheduleTime = earlier(m.scheduleTime, at)
	}
}

// fireSchedules submits the tasks of schedules that are due, and asks for the times that no session has
// answered.
func (m *Machine[V]) fireSchedules(out *Out[V]) {
	m.askInTurn(out) // before updateScheduleTime, which forgets whose turn it was
	m.updateScheduleTime()
	if m.scheduleTime == 0 || m.scheduleTime > m.now {
		return
	}

	all := m.Schedules()
	for _, s := range all {
		m.advancePending(out, s)
		if s.Paused || s.Next == 0 || s.Next > m.now || s.waitsInLine() {
			continue
		}
		if s.Held = m.keepsAll && !m.dispatch.hasWorkerFor(&s.Spec) || m.awaitsDeclarer(s); s.Held {
			continue
		}

		at := s.Next
		s.Last, s.Next, s.AskedAfter = at, 0, 0
		if !s.SkipMissed || m.now-at <= skipAfter {
			m.submitOrHoldBack(out, s, at)
			m.skipAtAliases(out, s, at, all)
		} else if m.holdsUndeclared {
			s.Skipped++
		}
		m.askNextTime(out, s, 0)
	}
	m.updateScheduleTime()
}

// releaseSchedules makes the held schedules due that a worker can run now.
func (m *Machine[V]) releaseSchedules() {
	for _, s := range m.schedules {
		if s.Held && m.dispatch.hasWorkerFor(&s.Spec) {
			s.Held = false
			m.scheduleTime = earlier(m.scheduleTime, s.Next)
		}
	}
}

// askInTurn asks another session for each next time that is still not known, if it is time for that.
func (m *Machine[V]) askInTurn(out *Out[V]) {
	if m.scheduleTime == 0 || m.scheduleTime > m.now {
		return
	}
	for _, s := range m.Schedules() {
		if s.Next == 0 && !s.Paused && nextAskTime(s.Last, m.scheduleTime-1) <= m.now {
			m.askNextTime(out, s, askTurn(s.Last, m.now))
		}
	}
}

// submitScheduled submits the task of a schedule for a time, unless there is one. The task does not
// wait for room, because no submitter waits for it.
func (m *Machine[V]) submitScheduled(out *Out[V], s *Schedule[V], id string, at int64) {
	spec := s.Spec
	spec.ID = id
	spec.NotBefore = 0
	if spec.Deadline != 0 { // a schedule's deadline is relative to the time
		spec.Deadline = addTime(at, spec.Deadline)
	}
	if m.findAnywhere(spec.ID) != nil {
		return
	}
	if m.idRules.Executor != "" { // the ID has the time, so it never comes again with another input
		spec.Sums = Sums("").Add(ids.WorkSum(m.idRules.Executor, spec.Kind, spec.Key, 0))
	}

	t := &Task[V]{}
	m.prepare(&Item[V]{Task: t, Spec: spec, Val: s.Val, Generated: m.keepsAll}, 0)
	m.accept(out, t, machine.Who{}, SubmitOptions{})
	if s.Raising != "" {
		m.hostWork = append(m.hostWork, ScheduleWork[V]{Task: t, Schedule: s})
	}
}

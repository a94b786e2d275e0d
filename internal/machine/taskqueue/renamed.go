package taskqueue

import (
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Two declared schedules are aliases if they submit the same work, and no session declares both. A release has then
// renamed the schedule, and the machine treats the names as one:
//
//   - A new name continues from the times of its alias.
//   - A time that both have gets one task.
//   - The open tasks of each block the other.
//   - The old name stops with its last declarer (declared.go).
//
// Only sessions of feature level 12 give an inputSum, so older logs have no aliases.

// isAliasOf reports whether two schedules are aliases. Without any declarer, nothing says that they are.
func (s *Schedule[V]) isAliasOf(other *Schedule[V]) bool {
	if s.declarers == other.declarers || s.inputSum|other.inputSum == 0 || s.declaration == (declaration{}) || other.declaration == (declaration{}) {
		return false
	}

	a, b := &s.Spec, &other.Spec
	if a.Kind != b.Kind || a.Key != b.Key || a.Labels != b.Labels || s.Raising != other.Raising {
		return false
	}
	if s.inputSum != other.inputSum && any(s.Val) != any(other.Val) {
		return false
	}

	declarers := s.sessions()
	return !slices.ContainsFunc(other.sessions(), func(by machine.Session) bool { return slices.Contains(declarers, by) })
}

// DeclareWithInput is DeclareSchedule for a session that has just set the schedule. inputSum is a checksum of the
// input, which stays equal when the input is encrypted again; 0: the session gives none.
func (m *Machine[V]) DeclareWithInput(out *Out[V], name string, by machine.Session, inputSum uint64) {
	s := m.schedules[name]
	isNew, wasHeld := s.Last == 0 && s.declaration == (declaration{}), s.Held && m.awaitsDeclarer(s)
	s.inputSum = inputSum
	m.DeclareSchedule(name, by)

	var latest *Schedule[V]
	for _, other := range m.schedules {
		if other.Timetable != s.Timetable || !s.isAliasOf(other) {
			continue
		}
		other.ofProgram = true // even if its declarers are not its workers
		m.reviewDeclaration(other)
		if !other.Paused && (latest == nil || other.Last > latest.Last || other.Last == latest.Last && other.Name < latest.Name) {
			latest = other
		}
	}

	// After a rollback or an outage of the old release, the times that the old name has held have run under
	// the new one.
	if latest != nil && (isNew || wasHeld && latest.Last >= s.Next) {
		if s.Last, s.Next, s.AskedAfter = latest.Last, latest.Next, latest.AskedAfter; s.Next == 0 {
			m.askNextTime(out, s, 0)
		}
		m.updateScheduleTime()
	}
}

// DeclareAgain is DeclareWithInput for a new session of a node that has declared the schedule, which may be gone.
func (m *Machine[V]) DeclareAgain(out *Out[V], name string, by machine.Session) {
	if s := m.schedules[name]; s != nil {
		m.DeclareWithInput(out, name, by, s.inputSum)
	}
}

// skipAtAliases has those aliases of s skip a time that would run it too. An alias without a declarer holds the time
// instead, since a program that is just starting may still declare both.
func (m *Machine[V]) skipAtAliases(out *Out[V], s *Schedule[V], at int64, all []*Schedule[V]) {
	if s.declarers == "" {
		return
	}

	for _, other := range all {
		hasTime := other.Next == at || other.Next == 0 && other.AskedAfter < at && other.Timetable == s.Timetable
		if hasTime && other.declarers != "" && !other.Paused && s.isAliasOf(other) {
			other.Held, other.Last, other.Next, other.AskedAfter = false, at, 0, 0
			other.Skipped++
			m.askNextTime(out, other, 0)
		}
	}
}

// oldestOpenTask returns the number of the oldest open task of a schedule and its aliases, or 0 if there is none.
func (m *Machine[V]) oldestOpenTask(s *Schedule[V]) (oldest uint64) {
	if open := m.openTasks[s.Name]; len(open) > 0 {
		oldest = open[0]
	}
	if s.declaration == (declaration{}) {
		return oldest
	}

	for name, open := range m.openTasks {
		if other := m.schedules[name]; other != nil && (oldest == 0 || open[0] < oldest) && s.isAliasOf(other) {
			oldest = open[0]
		}
	}
	return oldest
}

// wakePending makes the pending times due that an alias no longer blocks.
func (m *Machine[V]) wakePending() {
	for _, s := range m.schedules {
		if m.canAdvancePending(s) {
			m.scheduleTime = earlier(m.scheduleTime, s.Pending)
		}
	}
}

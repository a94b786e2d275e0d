package taskqueue

import (
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// A schedule outlives the code that has made it, so a release that renames it leaves the old one running. But a
// schedule that was made once, by an operator or for a customer, is meant to stay. The machine tells them apart so:
//
//   - A session that sets a schedule as its program starts is a declarer until it ends.
//   - A schedule is part of a program once all workers of its kind have been declarers at the same time.
//   - Such a schedule is undeclared when it has had workers but no declarer for undeclaredAfter. So it is not while an
//     old release still runs, or while nothing runs.
//
// Operators are told only then. But the schedule holds its times as soon as it has no declarer, or a time within that
// delay would run under both names. The held times count as missed if the schedule is declared again, so a worker
// that is still starting loses none.

// DeclarationWindow is how long after its start the schedules that a node sets count as declared, in ms.
const DeclarationWindow = 10_000

// undeclaredAfter leaves a new worker the time to declare its schedules, in ms.
const undeclaredAfter = DeclarationWindow + 5_000

// declaration is the part of a ScheduleExtension that says who declares the schedule. Only the machine sets it.
type declaration struct {
	declarers string // the sessions, ascending, with eight bytes each; a string keeps the struct comparable
	ofProgram bool
	orphaned  int64 // since when the schedule of a program has workers but no declarer, in ms; otherwise 0

	inputSum uint64 // see DeclareWithInput
}

func (d *declaration) sessions() (all []machine.Session) {
	for b := []byte(d.declarers); len(b) >= 8; b = b[8:] {
		all = append(all, machine.Session(binary.BigEndian.Uint64(b)))
	}
	return all
}

func (d *declaration) setSessions(all []machine.Session) {
	slices.Sort(all)
	var b []byte
	for _, s := range slices.Compact(all) {
		b = binary.BigEndian.AppendUint64(b, uint64(s))
	}
	d.declarers = string(b)
}

// SetHoldingUndeclared says whether schedules without a declarer hold the times that follow, and whether missed times
// are counted. It is not part of the state.
func (m *Machine[V]) SetHoldingUndeclared(on bool) { m.holdsUndeclared = on }

// awaitsDeclarer reports whether a schedule holds its times because no session declares it.
func (m *Machine[V]) awaitsDeclarer(s *Schedule[V]) bool { return m.holdsUndeclared && s.orphaned != 0 }

// DeclareSchedule records that a session declares a schedule, if there is one of that name.
func (m *Machine[V]) DeclareSchedule(name string, by machine.Session) {
	if s := m.schedules[name]; s != nil {
		m.releaseUndeclared(s)

		// An operator's tool may take over a schedule that was left behind. It is a program's again if all workers declare it.
		s.ofProgram = s.ofProgram && s.orphaned == 0
		s.setSessions(append(s.sessions(), by))
		m.reviewDeclaration(s)
		m.wakePending()
	}
}

// releaseUndeclared makes the held time of a schedule due that is about to be wanted again.
func (m *Machine[V]) releaseUndeclared(s *Schedule[V]) {
	if s.Held && m.awaitsDeclarer(s) {
		s.Held, m.scheduleTime = false, earlier(m.scheduleTime, s.Next)
	}
}

// ForgetDeclarations records that a schedule was set at run time, and so is meant to stay.
func (m *Machine[V]) ForgetDeclarations(name string) {
	if s := m.schedules[name]; s != nil {
		m.releaseUndeclared(s)
		s.declaration = declaration{}
		m.wakePending()
	}
}

// ReviewDeclarations is called when the workers have changed. ended is a session that has ended, or 0.
func (m *Machine[V]) ReviewDeclarations(ended machine.Session) {
	for _, s := range m.schedules {
		if s.declaration == (declaration{}) {
			continue
		}
		if ended != 0 {
			s.setSessions(slices.DeleteFunc(s.sessions(), func(declarer machine.Session) bool { return declarer == ended }))
		}
		m.reviewDeclaration(s)
	}
	m.wakePending()
}

func (m *Machine[V]) reviewDeclaration(s *Schedule[V]) {
	declarers := s.sessions()
	hasWorkers, allDeclare := false, true
	for _, w := range m.dispatch.workers {
		if w.kinds[s.Spec.Kind] {
			_, declares := slices.BinarySearch(declarers, w.main.session)
			hasWorkers, allDeclare = true, allDeclare && declares
		}
	}

	s.ofProgram = s.ofProgram || hasWorkers && allDeclare
	switch {
	case !s.ofProgram || !hasWorkers || len(declarers) > 0:
		s.orphaned = 0
	case s.orphaned == 0:
		s.orphaned = max(m.now, 1)
	}
}

// IsUndeclared reports whether a program has declared the schedule, and none that runs at a time, in ms, does.
func (s *Schedule[V]) IsUndeclared(now int64) bool {
	return s.orphaned != 0 && now-s.orphaned >= undeclaredAfter
}

// UndeclaredSchedules returns the first names of the undeclared schedules that are not paused.
func (m *Machine[V]) UndeclaredSchedules(now int64) (names []string) {
	for name, s := range m.schedules {
		if s.IsUndeclared(now) && !s.Paused {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names[:min(len(names), MaxTroubles)]
}

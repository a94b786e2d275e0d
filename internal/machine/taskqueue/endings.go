package taskqueue

// An Ending says how a task has ended, as far as counts by state need it. The host's archive stores these numbers.
type Ending uint8

// An Ending is the sum of one constant of each group. The first is the task's StateName.
const (
	endedOK Ending = iota
	endedFailed
	endedCancelled
	endedLate
)

// The second group is the state that the task has if it is a run.
const (
	runOK Ending = iota * 4
	runFailed
	runCancelled
	runRolledBack

	// Endings is the number of different endings.
	Endings = 16
)

// Ending returns the ending of a task that has ended.
func (t *Task[V]) Ending() Ending {
	task, run := endedFailed, runFailed
	switch {
	case t.Outcome == OK:
		task, run = endedOK, runOK
	case t.Cause == CauseCancelled:
		task = endedCancelled
	case t.Cause == CauseDeadline:
		task = endedLate
	}
	if t.Outcome == NeverRan && t.Cause != CauseReported {
		run = runCancelled
	}

	// The owner of a run reports these two states as its last message.
	if h := t.History(); len(h) > 0 {
		switch h[len(h)-1].Message {
		case runCancelled.RunState():
			run = runCancelled
		case runRolledBack.RunState():
			run = runRolledBack
		}
	}
	return task + run
}

// StateName returns the Task.StateName of tasks with this ending.
func (e Ending) StateName() string { return [...]string{"ok", "failed", "cancelled", "late"}[e%4] }

// RunState returns the record.RunState of runs with this ending.
func (e Ending) RunState() string {
	return [...]string{"ok", "failed", "cancelled", "rolled back"}[e/4]
}

// CountEndings returns how many of the machine's ended tasks have each Ending.
func (m *Machine[V]) CountEndings() [Endings]int { return m.endings }

// CountStates returns how many of the machine's tasks have each StateName, without those that wait for room.
func (m *Machine[V]) CountStates() map[string]int {
	counts := map[string]int{"delayed": m.counts[Delayed], "ready": m.counts[Ready], "leased": m.counts[Leased], "parked": m.counts[Parked]}
	for e := range Ending(Endings) {
		counts[e.StateName()] += m.endings[e]
	}
	return counts
}

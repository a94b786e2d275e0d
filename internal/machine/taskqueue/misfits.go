package taskqueue

import (
	"slices"
	"strings"
)

// A worker refuses a task whose values do not fit its program's types. That costs no attempt. The task then goes only to
// workers of other programs, and is parked while there is none. Its class has the list of the programs that have
// refused it.
//
// A list of sessions would need no label. But each task would then visit every worker of a large fleet, and make a new
// class at each.

// ProgramLabel is the label of a worker whose value is the same for all workers that have the same types.
const ProgramLabel = "_program"

// refusedLabel is the last label of a class whose tasks were refused. Its value lists the programs, sorted, each followed
// by a comma.
const refusedLabel = "\x00refused"

// splitRefusals returns the labels of a class without refusedLabel, and the value of that.
func splitRefusals(labels string) (own, refusals string) {
	own, refusals, _ = strings.Cut(labels, "\n"+refusedLabel+"=")
	return own, refusals
}

// isAmong reports whether a worker's program is in a value of refusedLabel.
func (w *worker[V]) isAmong(refusals string) bool {
	program := w.offer.Labels[ProgramLabel]
	return program != "" && strings.Contains(","+refusals, ","+program+",")
}

// handleMisfit handles the report of a worker that has refused a task.
func (m *Machine[V]) handleMisfit(out *Out[V], t *Task[V], r *Report[V]) {
	request, program := t.request, t.worker.offer.Labels[ProgramLabel]
	m.recordAttempt(t, NeverRan, false, r.Message)
	m.endLease(t)
	rare := t.needRare()
	rare.failure, rare.failed = r.Val, true

	// A worker that has withdrawn its offer has no labels, and gets the task no more in any case.
	if _, refusals := splitRefusals(t.lane.class.Labels); program != "" {
		programs := append(strings.SplitAfter(refusals, ","), program+",")
		slices.Sort(programs)
		m.dispatch.setRefusals(t, strings.Join(slices.Compact(programs), ""))
	}

	switch {
	case request&cancelRequested != 0:
		m.end(out, t, NeverRan, CauseCancelled)
	case request&parkRequested != 0:
		m.park(out, t, CauseRequested)
	case program == "" || m.dispatch.isServed(t.lane.class):
		m.makeReadyAgain(out, t)
	default:
		rare.reason = ShortenMessage(r.Message)
		m.park(out, t, CauseRequested)
	}
}

// setRefusals moves a task that is in no list to the class with a value of refusedLabel, or with "" to its own.
func (d *dispatcher[V]) setRefusals(t *Task[V], refusals string) {
	id := t.lane.class.classID
	if id.Labels = t.Labels(); refusals != "" {
		id.Labels += "\n" + refusedLabel + "=" + refusals
	}
	if id != t.lane.class.classID {
		d.changeLane(t, id, t.lane.flow.rank)
	}
}

// isServed reports whether a worker that takes tasks can run those of a class. It may be quiet for the moment.
func (d *dispatcher[V]) isServed(c *class[V]) bool {
	for _, w := range d.workers {
		if w.offer.Slots > 0 && w.canRun(c) {
			return true
		}
	}
	return false
}

// unservedMisfits returns, in no order, the classes in which refused tasks may be parked.
func (m *Machine[V]) unservedMisfits() (classes []*class[V]) {
	if m.counts[Parked] == 0 {
		return nil
	}

	for _, c := range m.dispatch.classes {
		if _, refusals := splitRefusals(c.Labels); refusals != "" && c.inUse > 0 && !m.dispatch.isServed(c) {
			classes = append(classes, c)
		}
	}
	return classes
}

// resumeMisfits makes the tasks ready that were parked as misfits in one of the classes, if that has a worker now.
func (m *Machine[V]) resumeMisfits(out *Out[V], classes []*class[V]) {
	classes = slices.DeleteFunc(classes, func(c *class[V]) bool { return !m.dispatch.isServed(c) })
	if len(classes) == 0 {
		return
	}

	// Each task goes to the front, so the first one goes last.
	var resumed []*Task[V]
	for t := range m.byNumber.below(0) {
		if t.State == Parked && slices.Contains(classes, t.lane.class) && t.isParkedAsMisfit() {
			resumed = append(resumed, t)
		}
	}
	for _, t := range resumed {
		m.frozen.keep(t)
		m.unqueue(t)
		t.Cause, t.rare.reason = CauseReported, ""
		m.makeReadyAgain(out, t)
	}
	m.admitWaiting(out)
}

// isParkedAsMisfit reports whether a parked task has the reason that handleMisfit gives, and not an operator's.
func (t *Task[V]) isParkedAsMisfit() bool {
	h := t.History()
	return len(h) > 0 && h[len(h)-1].Outcome == NeverRan && t.Reason() == h[len(h)-1].Message
}

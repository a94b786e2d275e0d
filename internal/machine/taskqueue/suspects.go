package taskqueue

import "slices"

// A task that has lost Limits.MaxLosses workers is parked only if it was the one busy task of the last one.
// Otherwise it is a suspect: a neighbour may have ended those workers. A suspect runs alone in its session,
// beside nothing but tasks that wait or hang, so that the next loss is its own.
//
// Running a task alone after its first loss would find the culprit sooner. But workers are lost for other reasons
// too, and then all their tasks would run one by one.

// maxLossesFactor times Limits.MaxLosses parks a task in any case. A suspect that waits for children may never be alone.
const maxLossesFactor = 4

// loneTask returns the task that is to blame if one has ended the session that had these; nil: that is not known.
func loneTask[V any](tasks []*Task[V]) *Task[V] {
	// A parent may have ended the session before the end of its wait was reported.
	candidates := slices.DeleteFunc(slices.Clone(tasks), func(t *Task[V]) bool { return t.condition != Busy })
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(slices.Clone(tasks), func(t *Task[V]) bool { return len(tasks) > 1 && !t.lane.class.Suspect })
	}

	if len(candidates) != 1 {
		return nil
	}
	return candidates[0]
}

// busyTasks returns how many tasks of a session's main worker and its parts neither wait nor hang.
func (w *worker[V]) busyTasks() int {
	busy := w.leased - w.lent.total() - w.hung
	for _, part := range w.parts {
		busy += part.busyTasks()
	}
	return busy
}

// lends reports whether a task of a session's main worker or its parts waits.
func (w *worker[V]) lends() bool {
	return len(w.lent) > 0 || slices.ContainsFunc(w.parts, (*worker[V]).lends)
}

// chooseDrained finds the suspect whose turn it is, and the session that gets no other tasks until it can run
// that suspect. That is the one with the fewest tasks, so the choice lasts without being stored.
func (d *dispatcher[V]) chooseDrained() {
	d.nextSuspect, d.drained = nil, nil
	for _, c := range d.activeClasses {
		if !c.Suspect || len(c.groups) == 0 {
			continue
		}

		// A suspect that its gate holds back must not reserve a session: the admitted tasks may need it.
		if l := c.queue.first(); d.passesGate(l) && (d.nextSuspect == nil || l.before(d.nextSuspect)) {
			d.nextSuspect = l
		}
	}
	if d.nextSuspect == nil {
		return
	}

	fewest := 0
	for _, w := range d.workers {
		if w.quiet || w.offer.Slots <= w.hung || !w.canRun(d.nextSuspect.class) {
			continue
		}

		busy := w.main.busyTasks()
		if slices.ContainsFunc(w.main.suspects, func(t *Task[V]) bool { return t.condition != Hung }) {
			busy = -1 // one session for all suspects is enough
		}
		if d.drained == nil || busy < fewest || busy == fewest && w.main.session < d.drained.session {
			d.drained, fewest = w.main, busy
		}
	}
}

// suspectsAllow reports whether the session of a main worker may get the first task of a lane, as far as
// suspects are concerned.
func (d *dispatcher[V]) suspectsAllow(main *worker[V], l *lane[V]) bool {
	if d.suspects == 0 {
		return true
	}

	r := l.flow.rank
	disturbs := func(t *Task[V]) bool {
		return t.condition == Busy || t.condition.Waits() && r.depth() < Deeper(t.Depth())
	}
	switch {
	case slices.ContainsFunc(main.suspects, disturbs):
		return false
	case l.class.Suspect:
		return main.busyTasks() == 0
	case main != d.drained:
		return true
	}

	// A suspect waits for its turn behind urgent tasks, and behind those that the session's tasks may wait for.
	next := d.nextSuspect.flow.rank
	return r.priority() > next.priority() || r.depth() > next.depth() && main.lends()
}

// setSuspect moves a task that is in no list to the class of suspects, or back.
func (d *dispatcher[V]) setSuspect(t *Task[V], suspect bool) {
	if id := t.lane.class.classID; id.Suspect != suspect {
		id.Suspect = suspect
		d.changeLane(t, id, t.lane.flow.rank)
	}
}

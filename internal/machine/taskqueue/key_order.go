package taskqueue

// With a Limits.KeyRunning of 1, the tasks of a key run in their order. So a task keeps its place from its first lease
// until it ends, as a run does at its gate. Between two leases it holds its key: while it waits for its next attempt,
// for another worker or for an operator, the other tasks of the key wait too.
//
// Holding is part of the task's class. So the holder has a lane of its own, and which flows are held follows from the
// lanes when a snapshot is read.
//
// Under a higher KeyRunning no task holds its key. There is no order to keep then, and pauses would only take the
// places of tasks that could run.

// SetKeyOrder sets whether tasks begin to hold their keys. It is not part of the state: logs below feature level 11
// do without it.
func (m *Machine[V]) SetKeyOrder(on bool) { m.dispatch.keepsKeyOrder = on }

// holdKey lets a task whose lease has just ended hold its key, if the limits ask for that.
func (d *dispatcher[V]) holdKey(t *Task[V]) {
	if d.keepsKeyOrder && d.limits.KeyRunning == 1 && !t.lane.flow.key.isNoKey {
		d.setHoldsKey(t, true)
	}
}

// setHoldsKey moves a task that is not in the list of a lane to the class of holders, or back.
func (d *dispatcher[V]) setHoldsKey(t *Task[V], holds bool) {
	if id := t.lane.class.classID; id.HoldsKey != holds {
		id.HoldsKey = holds
		d.changeLane(t, id, t.lane.flow.rank)
	}
}

// hasHolder reports whether a task holds the key of a flow against it.
func (d *dispatcher[V]) hasHolder(f *flow[V]) bool {
	if d.limits.KeyRunning != 1 {
		return false
	}

	for _, other := range f.key.flows {
		// Nested tasks pass a holder that may borrow less than they may. Otherwise their parents could occupy all
		// slots, and wait for children that wait for the holder.
		if holder := other.rank.claim(); holder.with(f.rank.claim()) != holder {
			continue
		}
		for _, l := range other.lanes {
			if l.class.HoldsKey {
				return true
			}
		}
	}
	return false
}

// isHeld reports whether the tasks of a lane wait for the holder of their key, or for the end of a pause.
func (l *lane[V]) isHeld() bool { return l.paused || l.flow.held && !l.class.HoldsKey }

// setHeld sets whether a flow waits for the holder of its key. It leaves the lanes in their queues.
func (d *dispatcher[V]) setHeld(f *flow[V], held bool) {
	if f.held == held {
		return
	}

	f.held = held
	for _, l := range f.lanes {
		switch {
		case l.class.HoldsKey, l.paused:
		case held:
			l.class.held += l.n
		default:
			l.class.held -= l.n
			l.class.moved = d.now // the wait was no standstill
		}
	}
}

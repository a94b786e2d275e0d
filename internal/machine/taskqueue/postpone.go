package taskqueue

// prunedPerPostponement is how many timers Postpone looks at. It keeps about a quarter of them void, at most.
const prunedPerPostponement = 4

// AwaitsFirstLease reports whether a task is queued, has never ended, and no worker has ever had it.
func (t *Task[V]) AwaitsFirstLease() bool {
	return t.Epoch == 0 && (t.State == Delayed || t.State == Ready)
}

// Postpone gives a task that awaits its first lease another value, and delays it until a time, in ms. If that time
// has come, the task keeps its place.
func (m *Machine[V]) Postpone(t *Task[V], val V, until int64) {
	m.frozen.keep(t)
	m.Unshelve(t)
	t.val = val
	if until <= m.now || t.State == Delayed && t.Since == until {
		return
	}

	m.unqueue(t)
	m.delay(t, min(until, MaxTime))

	// The earlier timer is void now, and no task has ended for PruneTimers to count.
	if m.sweeps {
		m.pruneTimers(prunedPerPostponement)
	}
}

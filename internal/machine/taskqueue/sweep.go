package taskqueue

// sweeping is the state of a machine whose host calls Sweep instead of Tick. Snapshots do not have it.
type sweeping struct {
	sweeps          bool
	leasesMeanwhile bool   // see SetLeasingWhileOverdue
	prunedEnded     uint64 // Machine.totalEnded at the last PruneTimers
	pruneAt         int    // the position in Machine.timers at which PruneTimers goes on
}

// SetSweeping says whether the host calls Sweep, and so may apply operations while timers are overdue.
// No task is leased meanwhile.
func (m *Machine[V]) SetSweeping(on bool) { m.sweeps = on }

// SetLeasingWhileOverdue lets the machine lease tasks while Sweep has timers to fire, so that a million of them do not
// hold up other tasks. It is for a machine whose tasks have no deadlines, which only their timers enforce.
func (m *Machine[V]) SetLeasingWhileOverdue(on bool) { m.leasesMeanwhile = on }

// hasOverdueTimer reports whether a task has something to do that no tick has done yet.
func (m *Machine[V]) hasOverdueTimer() bool {
	if len(m.timers) == 0 || m.timers[0].at > m.now {
		return false
	}
	m.dropVoidTimers()
	return len(m.timers) > 0 && m.timers[0].at <= m.now
}

// CatchUp fires at most the given number of overdue timers, and returns how many more it might have. The
// host calls it before Submit, so that new timers cannot come faster than Sweep fires them.
func (m *Machine[V]) CatchUp(out *Out[V], most int) (left int) {
	for ; most > 0 && m.sweeps && m.hasOverdueTimer(); most-- {
		m.fireTimer(out, m.timers.pop())
	}
	return most
}

// Sweep is Tick for at most the given number of tasks, keys and batches. Void timers do not count,
// because a replica that was restored has none: so all replicas stop at the same task.
func (m *Machine[V]) Sweep(out *Out[V], now int64, most int) {
	m.Advance(now)
	m.sweeps = true

	for most = m.CatchUp(out, most); most > 0; most-- {
		if m.dispatch.due(); m.dispatch.tick(1) == 0 { // due drops the void timers in front
			break
		}
	}
	m.finishTick(out, most)
}

// PruneTimers looks at prunedPerTask timers for each task that has ended, once there are voidTimersKept
// more timers than tasks.
const (
	prunedPerTask  = 32
	voidTimersKept = 512
)

// PruneTimers drops some void timers. A host that calls it after each operation spares dropVoidTimers the
// long pauses in which it would drop millions. It has no effects if the host calls Sweep.
func (m *Machine[V]) PruneTimers() {
	steps := prunedPerTask * min(m.totalEnded-m.prunedEnded, maxTickWork)
	m.prunedEnded = m.totalEnded
	m.pruneTimers(steps)
}

// pruneTimers looks at so many timers, and drops those that are void.
func (m *Machine[V]) pruneTimers(steps uint64) {
	for ; steps > 0 && len(m.timers) > m.Known()+voidTimersKept; steps-- {
		if m.pruneAt >= len(m.timers) {
			m.pruneAt = 0
		}
		if m.isVoid(m.timers[m.pruneAt]) {
			m.timers.remove(m.pruneAt)
		} else {
			m.pruneAt++
		}
	}
}

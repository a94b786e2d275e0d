package taskqueue

import (
	"cmp"
	"slices"
)

// taskTimer says that a task may have something to do at a time: when its delay, its deadline or its
// retention ends. Timers are not removed when the task changes: fireTimer checks what is due then.
type taskTimer struct {
	at     int64
	number uint64
}

func (taskTimer) setIndex(int) {}

func (a taskTimer) before(b taskTimer) bool { return compareTimers(a, b) < 0 }

func compareTimers(a, b taskTimer) int {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.number, b.number))
}

// dueTime returns when a task has something to do by itself; 0: never. Tasks in Machine.retained
// have no timer: they expire in the order of their list.
func (m *Machine[V]) dueTime(t *Task[V]) int64 {
	r := t.rare
	switch {
	case t.State == Delayed && r != nil && r.deadline != 0:
		return min(t.Since, r.deadline)
	case t.State == Delayed:
		return t.Since
	case t.State == Ready && r != nil:
		return r.deadline
	case t.State == Ended && t.ownRetention() != 0:
		return addTime(t.Since, t.ownRetention())
	default:
		return 0
	}
}

// setTimer sets the timer for what a task has to do next.
func (m *Machine[V]) setTimer(t *Task[V]) {
	if at := m.dueTime(t); at != 0 {
		m.timers.push(taskTimer{at, t.Number})
	}
}

// isVoid reports whether the task of a timer has nothing to do then any more.
func (m *Machine[V]) isVoid(e taskTimer) bool {
	t := m.byNumber.find(e.number)
	return t == nil || m.dueTime(t) != e.at
}

// dropVoidTimers drops void timers until the first timer is not void. When most of all timers must
// be void, it drops all of those.
func (m *Machine[V]) dropVoidTimers() {
	for len(m.timers) > 0 && m.isVoid(m.timers[0]) {
		m.timers.pop()
	}
	if len(m.timers) > 2*m.Known()+1024 {
		m.timers = slices.DeleteFunc(m.timers, m.isVoid)
		slices.SortFunc(m.timers, compareTimers)
		m.timers = slices.Compact(m.timers)
	}
}

// Due returns when Tick is wanted, in ms; 0: not before something else happens.
func (m *Machine[V]) Due() int64 {
	due := earlier(m.scheduleTime, m.dispatch.due())
	if len(m.timers) > 0 {
		m.dropVoidTimers()
	}
	if len(m.timers) > 0 {
		due = earlier(due, m.timers[0].at)
	}

	if t := m.retained.first; t != nil {
		due = earlier(due, addTime(t.Since, m.limits.retain()))
	}
	if len(m.endedBatches) > 0 {
		due = earlier(due, addTime(m.endedBatches[0].at, m.limits.retain()))
	}
	if len(m.lastingBatches) > 0 {
		due = earlier(due, m.lastingBatches[0].at)
	}
	return due
}

// earlier returns the earlier of two times, of which 0 is none.
func earlier(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// maxTickWork is how much one Tick does at most, so that it does not hold up other operations.
const maxTickWork = 4096

// Tick does what is due at now. There may be more to do than one call does: the host calls Tick
// again while Due is not after now.
func (m *Machine[V]) Tick(out *Out[V], now int64) {
	m.Advance(now)

	left := maxTickWork
	for ; left > 0 && len(m.timers) > 0 && m.timers[0].at <= m.now; left-- {
		m.fireTimer(out, m.timers.pop())
	}
	m.finishTick(out, left-m.dispatch.tick(left))
}

// finishTick does what is due apart from timers. It forgets at most left tasks and batches.
func (m *Machine[V]) finishTick(out *Out[V], left int) {
	expired := func(endedAt int64) bool { return addTime(endedAt, m.limits.retain()) <= m.now }
	for ; left > 0 && m.retained.first != nil && expired(m.retained.first.Since); left-- {
		m.expire(m.retained.first)
	}
	for ; left > 0 && len(m.endedBatches) > 0 && expired(m.endedBatches[0].at); left-- {
		m.forgetOldestBatch()
	}
	for ; left > 0 && len(m.lastingBatches) > 0 && m.lastingBatches[0].at <= m.now; left-- {
		m.recheckLastingBatch()
	}

	m.fireSchedules(out)
	m.settle(out)
}

// fireTimer does what a task has to do now, if anything.
func (m *Machine[V]) fireTimer(out *Out[V], e taskTimer) {
	t := m.FindNumber(e.number)
	if t == nil {
		return
	}
	if at := m.dueTime(t); at == 0 || at > m.now {
		return
	}

	switch {
	case t.State == Ended:
		m.expire(t)
	case m.deadlinePassed(t):
		m.unqueue(t)
		m.end(out, t, t.lastOutcome(), CauseDeadline)
	default: // its delay is over
		m.unqueue(t)
		m.makeReady(t, t.Epoch > 0)
		m.setTimer(t)
	}
}

package taskqueue

import "github.com/distgear/distgear/internal/machine"

// A worker sets a task aside when the limits of its action make it wait (docs/adr/limits.md). The task keeps its lease
// and has the condition Limited, which promises that it never starts under this lease:
//
//   - It takes no slot, and counts neither for Limits.Running nor for the rates. It does count for Limits.KeyRunning,
//     which keeps the tasks of its key in their order.
//   - Its lane is in no queue, so the backlog behind it stays here.
//   - If its worker is lost, it is ready again as if it had been returned.
//   - When it has leave, the worker returns it with ReturnWithLeave. It then goes before other lanes of its rank,
//     since it has had its turn, and its leave lapses soon.
//
// Starting under the same lease would save a round. But the task would need a slot that the machine has given away,
// and the loss of a worker would leave the outcomes of all its waiting tasks unknown.

// IsSetAside reports whether a task is leased, and waits for the limits of its action.
func (t *Task[V]) IsSetAside() bool { return t.condition == Limited }

// ReturnWithLeave is ReturnLeases for tasks that were set aside, and have leave now. They keep the order of the list.
func (m *Machine[V]) ReturnWithLeave(out *Out[V], worker machine.Session, leases []Lease) {
	for _, l := range leases {
		if t := m.FindLeased(worker, l); t != nil {
			m.dispatch.setCondition(t, Limited) // the return may have overtaken the condition
			m.takeBack(out, t, true)
		}
	}

	m.clearQuiet(worker)
	m.settle(out)
}

// takeBack ends the lease of a task that has not started.
func (m *Machine[V]) takeBack(out *Out[V], t *Task[V], hasLeave bool) {
	request := t.request
	m.endLease(t)
	switch {
	case request&cancelRequested != 0:
		m.end(out, t, NeverRan, CauseCancelled)
	case request&parkRequested != 0:
		m.park(out, t, CauseRequested)
	case hasLeave && !m.deadlinePassed(t):
		m.dispatch.setHasLeave(t, true)
		m.makeReady(t, false)
		m.setTimer(t)
	default:
		m.makeReadyAgain(out, t)
	}
}

// setHasLeave moves a task that is not in the list of a lane to the class of those that have leave, or back.
func (d *dispatcher[V]) setHasLeave(t *Task[V], hasLeave bool) {
	id := t.lane.class.classID
	id.HasLeave = hasLeave
	d.changeLane(t, id, t.lane.flow.rank)
}

// refundLease gives back what the lease of a task has taken of the rates. Its next lease takes that again.
func (d *dispatcher[V]) refundLease(t *Task[V]) {
	d.bucket.refund(d.now, d.limits.Rate, d.limits.RateCost)
	if k := t.lane.flow.key; !k.isNoKey {
		k.bucket.refund(d.now, d.limits.KeyRate, d.limits.KeyRateCost)
	}
}

// refund undoes a take, as far as the bucket has not regained it.
func (b *bucket) refund(now, rate, cost int64) {
	if rate != 0 {
		b.regain(now, rate)
		b.used = max(b.used-costOf(cost), 0)
	}
}

// countSetAside counts a leased task as set aside rather than as in a slot, or with n = -1 the other way round.
func (d *dispatcher[V]) countSetAside(t *Task[V], n int) {
	d.setAside += n
	d.leased -= n
	t.worker.leased -= n
	t.worker.bytes -= n * int(t.Size)
	d.countLimited(t.lane, n)
}

// countLimited counts a leased task of a lane that has the condition Limited, or with n = -1 removes it.
func (d *dispatcher[V]) countLimited(l *lane[V], n int) {
	l.limited += n
	l.class.limited += n

	switch {
	case l.isBlocked():
		d.unqueueLane(l)
	case l.n > 0 && l.queue == nil:
		d.queueLane(l, d.newTurn())
	}
}

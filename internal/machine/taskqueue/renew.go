package taskqueue

// A Renewal is what Renew gives a task.
type Renewal[V any] struct {
	Val    V
	Key    string // only that of an ended task may change
	Labels string // as in Spec
}

// Renew makes a task that is leased or has ended ready with another value, as if it were new. It keeps its
// ID, number and watchers. It is for the runs of durable events.
//
// The task goes behind the ready ones, so a run that continues for ever cannot keep others from their turn.
func (m *Machine[V]) Renew(out *Out[V], t *Task[V], next Renewal[V]) {
	m.frozen.keep(t)
	if t.State == Ended {
		m.reopen(t)
		m.ForgetFailure(t)
		m.reportMove(out, t, 0, MoveAccepted)
	} else {
		m.reportMove(out, t, t.Worker(), MoveSuspended)
		m.endLease(t)
	}

	if old := t.lane; next.Key != t.Key() || next.Labels != t.Labels() {
		id := old.class.classID
		id.Labels = next.Labels
		m.dispatch.add(t, id, next.Key, old.flow.rank)
		m.dispatch.unuseLane(old)
	}

	t.val, t.Attempts, t.losses, t.Outcome, t.Cause = next.Val, 0, 0, Unknown, CauseReported
	m.dispatch.setSuspect(t, false)
	if r := t.rare; r != nil {
		var none V
		r.history, r.reason, r.failure, r.failed = nil, "", none, false
	}

	m.makeReady(t, false)
	m.setTimer(t)
	m.settle(out)
}

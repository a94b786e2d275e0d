package taskqueue

// Renew makes a task that is leased or has ended ready with another value, as if it were new. It keeps its
// ID, number, key and watchers. It is for the runs of durable events.
//
// The task goes behind the ready ones, so a run that continues for ever cannot keep others from their turn.
func (m *Machine[V]) Renew(out *Out[V], t *Task[V], val V) {
	m.frozen.keep(t)
	if t.State == Ended {
		m.reopen(t)
		m.forgetFailed(t)
		m.reportMove(out, t, 0, MoveAccepted)
	} else {
		m.reportMove(out, t, t.Worker(), MoveSuspended)
		m.endLease(t)
	}

	t.Val, t.Attempts, t.losses, t.Outcome, t.Cause = val, 0, 0, Unknown, CauseReported
	m.dispatch.setSuspect(t, false)
	if r := t.rare; r != nil {
		var none V
		r.history, r.reason, r.failure, r.failed = nil, "", none, false
	}

	m.makeReady(t, false)
	m.setTimer(t)
	m.settle(out)
}

package taskqueue

// Cancel ends a task. If the task is leased, its worker is asked to stop, and the task ends with
// the worker's report. Cancel returns ErrEnded if the task has ended.
func (m *Machine[V]) Cancel(out *Out[V], t *Task[V]) error {
	m.frozen.keep(t)
	switch t.State {
	case Ended:
		return ErrEnded
	case Leased:
		if t.request&cancelRequested == 0 {
			m.requestStop(out, t, cancelRequested)
		}
		return nil
	default:
		m.unqueue(t)
		m.end(out, t, t.lastOutcome(), CauseCancelled)
		m.settle(out)
		return nil
	}
}

// GiveUp ends a parked task as failed. It is for a host whose tasks cannot stay parked.
func (m *Machine[V]) GiveUp(out *Out[V], t *Task[V]) {
	m.frozen.keep(t)
	m.unqueue(t)
	m.end(out, t, t.lastOutcome(), CauseRequested)
	m.settle(out)
}

// Park keeps a task from being leased until an operator retries or cancels it. If the task is
// leased, its worker is asked to stop, and the worker's report parks the task, unless its outcome
// is OK. Park returns ErrEnded if the task has ended.
func (m *Machine[V]) Park(out *Out[V], t *Task[V], reason string) error {
	m.frozen.keep(t)
	switch t.State {
	case Ended:
		return ErrEnded
	case Leased:
		m.requestStop(out, t, parkRequested)
	case Parked:
	default:
		m.unqueue(t)
		m.park(out, t, CauseRequested)
	}

	t.needRare().reason = ShortenMessage(reason)
	m.leaseReady(out)
	return nil
}

// requestStop asks the worker of a leased task to stop it, and records what its report will do.
func (m *Machine[V]) requestStop(out *Out[V], t *Task[V], request leaseRequest) {
	m.stopWorker(out, t)
	t.request |= request
	t.neverRecall()
}

// stopWorker asks the worker of a leased task to cancel the attempt, unless it was asked before.
func (m *Machine[V]) stopWorker(out *Out[V], t *Task[V]) {
	if t.request == 0 {
		out.add(StopTask, t.Worker(), t)
	}
}

// Retry makes a parked or failed task ready, as if it were new. Its history and its deadline stay,
// but a deadline that has passed is dropped. Retry returns ErrNotRetried if the task is neither
// parked nor failed.
func (m *Machine[V]) Retry(out *Out[V], t *Task[V]) error {
	m.frozen.keep(t)
	switch {
	case t.State == Parked:
		m.unqueue(t)
	case t.State == Ended && t.Outcome != OK:
		m.reopen(t)
		m.rejoinBatch(t)
	default:
		return ErrNotRetried
	}

	t.Attempts, t.losses, t.Cause = 0, 0, CauseReported
	if t.Epoch == 0 { // a snapshot has no outcome of a task that was never leased, and replicas must agree
		t.Outcome = Unknown
	}
	if l := t.long(); l != nil {
		l.begun, l.began = false, 0 // the checkpoint stays
	}
	m.dispatch.setSuspect(t, false)
	m.dispatch.setRefusals(t, "")
	m.ForgetFailure(t)
	if r := t.rare; r != nil {
		r.reason = ""
		if r.deadline <= m.now {
			r.deadline = 0
		}
	}
	m.makeReady(t, false)
	m.setTimer(t)
	m.leaseReady(out)
	return nil
}

// The methods that follow are for the runs of durable events. Their workers own a run and keep its
// journal at the host, and return the lease while the run waits.

// Suspend takes the lease of a task back until a time, in ms; 0: until Wake.
func (m *Machine[V]) Suspend(out *Out[V], t *Task[V], until int64) {
	m.frozen.keep(t)
	m.reportMove(out, t, t.Worker(), MoveSuspended)
	m.endLease(t)
	if until == 0 {
		until = MaxTime
	}
	m.delay(t, min(until, MaxTime))
	m.settle(out)
}

// Wake makes a delayed task ready. It does nothing to others.
func (m *Machine[V]) Wake(out *Out[V], t *Task[V]) { m.wake(out, t, true) }

func (m *Machine[V]) wake(out *Out[V], t *Task[V], front bool) {
	m.frozen.keep(t)
	if t.State != Delayed {
		return
	}
	m.unqueue(t)
	m.makeReady(t, front)
	m.setTimer(t)
	m.leaseReady(out)
}

// WakeInTurn is Wake for one of many tasks, which keep their order: the task goes behind the ready ones.
func (m *Machine[V]) WakeInTurn(out *Out[V], t *Task[V]) { m.wake(out, t, false) }

// ParkLeased parks a leased task because its worker asks for it.
func (m *Machine[V]) ParkLeased(out *Out[V], t *Task[V], o Outcome, reason string) {
	m.frozen.keep(t)
	m.recordAttempt(t, o, false, reason)
	m.endLease(t)
	m.park(out, t, CauseRequested)
	t.needRare().reason = ShortenMessage(reason)
	m.settle(out)
}

// Reopen makes an ended task ready, whatever its outcome, so that its next worker undoes it. It returns
// ErrNotRetried if the task has not ended.
func (m *Machine[V]) Reopen(out *Out[V], t *Task[V]) error {
	m.frozen.keep(t)
	if t.State != Ended {
		return ErrNotRetried
	}
	m.reopen(t)
	m.dispatch.bypassGate(t)
	m.makeReady(t, false)
	m.setTimer(t)
	m.leaseReady(out)
	return nil
}

// Terminate ends a task in any state at once. The lease of its worker is stale from then on. Terminate
// returns ErrEnded if the task has ended.
func (m *Machine[V]) Terminate(out *Out[V], t *Task[V], reason string) error {
	m.frozen.keep(t)
	switch t.State {
	case Ended:
		return ErrEnded
	case Leased:
		m.stopWorker(out, t)
		m.recordAttempt(t, Unknown, false, reason)
		m.endLease(t)
	default:
		m.unqueue(t)
	}

	t.needRare().reason = ShortenMessage(reason)
	m.end(out, t, Dirty, CauseRequested)
	m.settle(out)
	return nil
}

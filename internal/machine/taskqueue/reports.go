package taskqueue

import (
	"math"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Report is the result of an attempt.
type Report[V any] struct {
	Lease
	Outcome    Outcome
	Permanent  bool   // another attempt is useless
	Snoozed    bool   // the attempt has failed clean and does not count; hubs below feature level 9 refuse it
	Misfit     bool   // the attempt never ran: see misfits.go; hubs below feature level 11 refuse it
	RetryAfter int64  // the next attempt starts at least so much later, ms
	Message    string // of the failure, for the history; at most 200 bytes are kept. With OK it is set only for a run that was undone
	Val        V      // the result; of a failure, the encoded error
}

// HandleReports ends attempts with the results that their worker reports. It returns how many
// reports were under stale leases; those change nothing. After the outcome OK the task's value is
// the report's.
func (m *Machine[V]) HandleReports(out *Out[V], worker machine.Session, reports []Report[V]) (stale int) {
	for i := range reports {
		r := &reports[i]
		if t := m.FindLeased(worker, r.Lease); t != nil {
			m.handleReport(out, t, r)
		} else {
			stale++
		}
	}
	m.clearQuiet(worker)
	m.settle(out)
	return stale
}

func (m *Machine[V]) handleReport(out *Out[V], t *Task[V], r *Report[V]) {
	if r.Misfit {
		m.handleMisfit(out, t, r)
		return
	}

	request := t.request
	if r.Outcome != OK || r.Message != "" {
		m.recordAttempt(t, r.Outcome, false, r.Message)
	}

	if t.Attempts < math.MaxUint16 && !r.Snoozed {
		t.Attempts++
	}
	t.Outcome = r.Outcome

	if r.Outcome == OK {
		m.endLastLease(t)
		t.val = r.Val
		if l := t.long(); l != nil {
			l.checkpoint = ""
		}
		m.end(out, t, OK, CauseReported)
		return
	}

	m.endLease(t)
	if !r.Snoozed {
		m.failures++
	}
	rare := t.needRare()
	rare.failure, rare.failed = r.Val, true
	idempotent := t.Idempotent()
	nextAt, allowed := m.nextAttemptAt(t, r.RetryAfter)

	switch {
	case request&cancelRequested != 0:
		m.end(out, t, r.Outcome, CauseCancelled)
	case request&parkRequested != 0:
		m.park(out, t, CauseRequested)
	case r.Outcome == Unknown && !idempotent:
		m.park(out, t, CauseWorkerLost)
	case r.Permanent, !allowed, r.Outcome == Dirty && !idempotent:
		m.end(out, t, r.Outcome, CauseReported)
	default:
		m.delay(t, nextAt)
	}
}

// scatter maps similar numbers to very different ones. It is the finalizer of splitmix64.
func scatter(x uint64) uint64 {
	x += 0x9E3779B97F4A7C15
	x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
	x = (x ^ x>>27) * 0x94D049BB133111EB
	return x ^ x>>31
}

// ReturnLeases takes back the leases of tasks that their worker has not started. Stale ones change
// nothing.
func (m *Machine[V]) ReturnLeases(out *Out[V], worker machine.Session, leases []Lease) {
	for _, l := range slices.Backward(leases) { // each task goes to the front, so the first one goes last
		if t := m.FindLeased(worker, l); t != nil {
			m.takeBack(out, t, false)
		}
	}

	m.clearQuiet(worker)
	m.settle(out)
}

// SetProgress records how far an attempt is, and notifies the task's watchers. With a stale lease it
// does nothing.
func (m *Machine[V]) SetProgress(out *Out[V], worker machine.Session, l Lease, done, total int64) {
	t := m.FindLeased(worker, l)
	if t == nil {
		return
	}
	rare := t.needRare()
	rare.done, rare.total = done, total
	m.notifyWatchers(out, t, TaskProgressed)
}

// delay lets a task wait until a time.
func (m *Machine[V]) delay(t *Task[V], until int64) {
	t.State, t.Since = Delayed, until
	m.counts[Delayed]++
	m.beginWaiting(t)
	m.setTimer(t)
}

// makeReadyAgain puts a task whose lease is over in front of others, or ends it if its deadline has
// passed.
func (m *Machine[V]) makeReadyAgain(out *Out[V], t *Task[V]) {
	if m.deadlinePassed(t) {
		m.end(out, t, t.lastOutcome(), CauseDeadline)
		return
	}

	m.dispatch.returnToGate(t)
	m.makeReady(t, true)
	m.setTimer(t)
}

// park parks a task that is in no list. Its watchers stay, because an operator may let it go on.
func (m *Machine[V]) park(out *Out[V], t *Task[V], why Cause) {
	t.State, t.Outcome, t.Cause, t.Since = Parked, t.lastOutcome(), why, m.now
	m.counts[Parked]++
	m.beginWaiting(t)
	m.dispatch.markStarted(t) // otherwise the task would hold its share of a rate while it is parked
	m.reportMove(out, t, 0, MoveParked)
	m.notifyWatchers(out, t, TaskFinished)
}

// end ends a task that is in no list.
func (m *Machine[V]) end(out *Out[V], t *Task[V], o Outcome, why Cause) {
	m.endWaiting(t)
	t.State, t.Outcome, t.Cause, t.Since = Ended, o, why, m.now
	m.totalEnded++
	m.noteEnded(t)
	m.dispatch.leaveGate(t)
	m.dispatch.setHoldsKey(t, false)
	m.applyIDRules(t)
	m.applyRetention(t)
	m.recordFailed(t)
	m.reportMove(out, t, 0, MoveFinished)
	m.notifyWatchers(out, t, TaskFinished)
	t.watcher = 0

	if r := t.rare; r != nil {
		r.watchers = nil
		if r.batch != nil {
			r.batch.count(o)
			m.keepBatchWith(t)
			m.taskLeftBatch(out, r.batch)
			r.batch = nil
		}
	}

	if t.ID == "" && !m.keepsAsFailed(t) {
		m.forget(t)
	} else {
		m.retain(t)
	}
}

package taskqueue

import (
	"math"

	"github.com/distgear/distgear/internal/machine"
)

// SetOffer sets what a worker can do from now on. A session becomes a worker with its first offer.
// A quiet worker is not quiet any more.
func (m *Machine[V]) SetOffer(out *Out[V], worker machine.Session, o Offer) {
	m.clearQuiet(worker)
	m.dispatch.setOffer(worker, o)
	m.releaseSchedules()
	m.leaseReady(out)
}

// DeclineRecalls answers RecallLease effects for tasks that the worker has started: they go on.
func (m *Machine[V]) DeclineRecalls(out *Out[V], worker machine.Session, leases []Lease) {
	for _, l := range leases {
		if t := m.FindLeased(worker, l); t != nil {
			m.dispatch.endRecall(t)
		}
	}
	m.leaseReady(out)
}

// MarkQuiet records that the host has not heard of a worker for a while. The worker's idempotent
// tasks are leased to others; it is asked to stop them, and gets no tasks until it is heard of
// again. node is its node, for the history of the tasks.
func (m *Machine[V]) MarkQuiet(out *Out[V], worker machine.Session, node string) {
	if known, quiet := m.dispatch.findWorker(worker); !known || quiet {
		return
	}
	m.dispatch.setQuiet(worker, true)

	var taken []uint64
	tasks := m.dispatch.leasesOf(worker)
	lone := loneTask(tasks)
	for _, t := range tasks {
		if !t.Idempotent() && !t.IsSetAside() {
			continue
		}

		m.stopWorker(out, t)
		if !t.IsSetAside() {
			taken = append(taken, t.Number)
		}
		m.loseLease(out, t, loss{node: node, died: true, alone: t == lone})
	}

	m.quiet[worker] = taken
	m.settle(out)
}

// MarkHeard ends MarkQuiet. SetOffer, HandleReports and ReturnLeases do so, too.
func (m *Machine[V]) MarkHeard(out *Out[V], worker machine.Session) {
	if m.clearQuiet(worker) {
		m.leaseReady(out)
	}
}

// clearQuiet reports whether a worker was quiet, and ends that. The worker was not lost after all,
// so the tasks that were taken from it have one loss less.
func (m *Machine[V]) clearQuiet(worker machine.Session) bool {
	taken, quiet := m.quiet[worker]
	if !quiet {
		return false
	}

	m.forgiveLosses(taken)
	delete(m.quiet, worker)
	m.dispatch.setQuiet(worker, false)
	m.releaseSchedules()
	return true
}

// forgiveLosses takes back one loss of each of the tasks that were taken from a quiet worker.
func (m *Machine[V]) forgiveLosses(taken []uint64) {
	for _, number := range taken {
		if t := m.FindNumber(number); t != nil && t.State < Parked && t.losses > 0 {
			t.losses--
		}
	}
}

// RemoveWorker removes a worker that stops working and has returned what it had not started. The
// tasks that it still has are lost, but this does not count for MaxLosses. node is its node, for
// the history of the tasks.
func (m *Machine[V]) RemoveWorker(out *Out[V], worker machine.Session, node string) {
	m.removeWorker(out, worker, false, node)
}

// ExpireSession ends a session. The tasks that it has leased are lost, its submissions that wait
// for room are dropped, and it watches no batch any more. node is its node, for the history of the
// tasks.
func (m *Machine[V]) ExpireSession(out *Out[V], s machine.Session, node string) {
	// A worker that has taken back its offer was stopping in order, so no task has killed it.
	m.endSession(out, s, !m.keepsAll || !m.dispatch.isStopping(s), node)
}

// EvictSession is ExpireSession for a session that the host has ended for a reason of its own. That does not count
// for MaxLosses.
func (m *Machine[V]) EvictSession(out *Out[V], s machine.Session, node string) {
	m.forgiveLosses(m.quiet[s])
	m.endSession(out, s, false, node)
}

func (m *Machine[V]) endSession(out *Out[V], s machine.Session, died bool, node string) {
	m.dropSubmissionsOf(out, s)
	m.unwatchBatchesOf(s)
	m.endWish(s)
	m.EndDeclarations(s)
	m.removeWorker(out, s, died, node)
}

// removeWorker removes a worker, if the session is one. died says that one of its tasks may have
// ended it.
func (m *Machine[V]) removeWorker(out *Out[V], s machine.Session, died bool, node string) {
	tasks := m.dispatch.leasesOf(s)
	lone := loneTask(tasks)
	for _, t := range tasks {
		m.loseLease(out, t, loss{node: node, died: died, alone: t == lone})
	}
	m.dispatch.removeWorker(s)
	delete(m.quiet, s)
	m.settle(out)
}

// loss describes how a task has lost its worker.
type loss struct {
	node  string // of the worker
	died  bool   // one of the worker's tasks may have ended it
	alone bool   // see loneTask
}

// loseLease ends the lease of a task whose worker is lost or quiet. An idempotent task becomes
// ready again; others are parked.
func (m *Machine[V]) loseLease(out *Out[V], t *Task[V], how loss) {
	m.frozen.keep(t)
	if t.IsSetAside() {
		m.takeBack(out, t, false)
		return
	}

	m.recordAttempt(t, Unknown, true, how.node)
	m.reportMove(out, t, t.Worker(), MoveOwnerLost)

	request := t.request
	m.endLease(t)
	if how.died && t.losses < math.MaxUint8 {
		t.losses++
	}

	switch tooMany := int(t.losses) >= m.limits.maxLosses(); {
	case request&cancelRequested != 0:
		m.end(out, t, Unknown, CauseCancelled)
	case request&parkRequested != 0:
		m.park(out, t, CauseRequested)
	case !t.Idempotent():
		m.park(out, t, CauseWorkerLost)
	case tooMany && (!m.deployRules || how.died && (how.alone || int(t.losses) >= maxLossesFactor*m.limits.maxLosses())):
		m.park(out, t, CauseTooManyLosses)
	default:
		if how.died {
			m.dispatch.neverPrefetch(t)
			m.dispatch.setSuspect(t, tooMany)
		}
		m.makeReadyAgain(out, t)
	}
}

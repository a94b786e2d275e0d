package taskqueue

import (
	"cmp"

	"github.com/distgear/distgear/internal/base/bounds"
)

// An ended task with an ID is kept for its time. What happens when there are many depends on the machine:
//
//   - After KeepAll with a Keeper, the host moves the oldest ones to its archive: see TakeOverflow.
//   - After KeepAll without one, they all stay. At maxKeptInMemory, tasks with new IDs wait for room.
//   - Otherwise the oldest are forgotten early. Logs below feature level 7 must still be applied so.

// Keeper is the host of a machine that has an archive. The machine calls it in the middle of operations,
// so it may use only Find and the other methods that read.
type Keeper[V any] interface {
	// Archived returns the ended task with an ID, made by ParseEnded; nil: there is none.
	Archived(id string) *Task[V]

	// Ending is called when a task has ended. It returns how long the task is to be kept, in ms; 0: as
	// its Spec or the Limits say.
	Ending(t *Task[V]) (retain int64)

	// Weight returns the bytes that the host keeps beside an ended task. They must not change.
	Weight(t *Task[V]) int

	// Expiring is called before an ended task is forgotten because its time is over.
	Expiring(t *Task[V])
}

const (
	// maxKeptInMemory is how many ended batches a machine keeps, and how many ended tasks if it has no archive.
	maxKeptInMemory = 2_000_000

	// maxEndedBytes is the Weight of the ended tasks beyond which the oldest go to the archive.
	maxEndedBytes = 32 << 20

	// maxOverflow is how many tasks go to the archive together, so that they compress well.
	maxOverflow = 1024
)

// KeepAll makes the machine keep each ended task for its whole time from now on. That is part of the
// state, but the Keeper is not: the host calls KeepAll again after a restore. k may be nil.
func (m *Machine[V]) KeepAll(k Keeper[V]) {
	m.keepsAll, m.keeper, m.endedBytes = true, k, 0
	for _, l := range []*taskList[V]{&m.retained, &m.retainedBySpec} {
		for t := l.first; t != nil; t = t.next {
			m.endedBytes += m.weight(t)
		}
	}
}

// KeepsAll reports whether KeepAll was called, on this machine or before its snapshot.
func (m *Machine[V]) KeepsAll() bool { return m.keepsAll }

func (m *Machine[V]) weight(t *Task[V]) int {
	if m.keeper == nil {
		return 0
	}
	return m.keeper.Weight(t)
}

// canKeepAnother reports whether the machine could keep one more task with an ID after its end.
func (m *Machine[V]) canKeepAnother() bool {
	return !m.keepsAll || m.keeper != nil || m.counts[Ended] < bounds.Of(maxKeptInMemory, 8)
}

// canKeepBatch reports whether the machine could keep a batch after its end. No archive takes batches.
func (m *Machine[V]) canKeepBatch(name string) bool {
	if !m.keepsAll || len(m.endedBatches)+len(m.lastingBatches) < bounds.Of(maxKeptInMemory, 8) {
		return true
	}
	b := m.batches[name]
	return b != nil && b.pending > 0
}

// findAnywhere returns the task with an ID, from the archive if the machine does not have it.
func (m *Machine[V]) findAnywhere(id string) *Task[V] {
	if t := m.byID[id]; t != nil || m.keeper == nil {
		return t
	}
	return m.keeper.Archived(id)
}

// Retention returns how long a task is kept after its end, in ms.
func (m *Machine[V]) Retention(t *Task[V]) int64 { return cmp.Or(t.ownRetention(), m.limits.retain()) }

// ownRetention returns how long a task is kept after its end, in ms; 0: as Limits.Retain says.
func (t *Task[V]) ownRetention() int64 {
	if t.rare == nil {
		return 0
	}
	return cmp.Or(t.rare.retainFailed, t.rare.retain)
}

// applyRetention asks the Keeper how long a task that has just ended is kept.
func (m *Machine[V]) applyRetention(t *Task[V]) {
	if m.keeper == nil {
		return
	}

	switch retain := m.keeper.Ending(t); {
	case retain == 0, retain == m.Retention(t):
	case m.deployRules:
		// The Keeper of tasks answers only for failures. Spec.Retain still counts for the batch, and after a Retry.
		t.needRare().retainFailed = min(retain, MaxTime)
	default:
		t.needRare().retain = min(retain, MaxTime)
	}
}

// retain keeps an ended task until its retention is over.
func (m *Machine[V]) retain(t *Task[V]) {
	m.counts[Ended]++
	m.endings[t.Ending()]++
	m.endedBytes += m.weight(t)
	m.retainedList(t).push(t)
	m.setTimer(t)
	m.evictEnded()
}

// retainedList returns the list that an ended task belongs to.
func (m *Machine[V]) retainedList(t *Task[V]) *taskList[V] {
	if t.ownRetention() != 0 {
		return &m.retainedBySpec
	}
	return &m.retained
}

// unretain takes an ended task out of its list. The caller then decides what becomes of the task.
func (m *Machine[V]) unretain(t *Task[V]) {
	m.retainedList(t).remove(t)
	m.counts[Ended]--
	m.endings[t.Ending()]--
	m.endedBytes -= m.weight(t)
}

// expire forgets an ended task whose time is over.
func (m *Machine[V]) expire(t *Task[V]) {
	if m.keeper != nil {
		m.keeper.Expiring(t)
	}
	m.ForgetEnded(t)
}

// ForgetEnded forgets an ended task that the machine has.
func (m *Machine[V]) ForgetEnded(t *Task[V]) {
	m.frozen.keep(t)
	m.unretain(t)
	m.forget(t)
}

// forget removes an ended task that is in no list. Effects can still read it.
func (m *Machine[V]) forget(t *Task[V]) {
	m.byNumber.remove(t.Number)
	if t.ID != "" {
		delete(m.byID, t.ID)
	}
	m.dispatch.forget(t)
}

// oldestEnded returns the task that ended first among those that the machine has.
func (m *Machine[V]) oldestEnded() *Task[V] {
	oldest := m.retained.first
	if t := m.retainedBySpec.first; oldest == nil || t != nil && t.Since < oldest.Since {
		return t
	}
	return oldest
}

// evictEnded forgets the tasks that ended first while there are too many, unless all are kept.
func (m *Machine[V]) evictEnded() {
	for !m.keepsAll && m.counts[Ended] > m.limits.maxRetained() {
		m.ForgetEnded(m.oldestEnded())
	}
}

// TakeOverflow forgets the tasks that ended first, if there are more than belong into memory. It calls
// archive with each of them before.
func (m *Machine[V]) TakeOverflow(archive func(t *Task[V])) {
	tasks, bytes := bounds.Of(m.limits.maxRetained(), 2), bounds.Of(maxEndedBytes, 2<<10)
	if m.counts[Ended] <= tasks && m.endedBytes <= bytes {
		return
	}

	tasks, bytes = tasks-min(tasks/8, maxOverflow), bytes-bytes/64
	for m.counts[Ended] > tasks || m.endedBytes > bytes {
		t := m.oldestEnded()
		archive(t)
		m.ForgetEnded(t)
	}
}

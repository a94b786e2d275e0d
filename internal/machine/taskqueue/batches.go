package taskqueue

import (
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// batch counts the tasks that have the same Spec.Batch.
type batch[V any] struct {
	name       string
	pending    int // tasks that have not ended, including those that wait for room
	ok, failed int
	endedAt    int64 // when the last task ended, while pending is 0
	watchers   []machine.Who
}

// endedBatch is a batch without pending tasks that is kept for Limits.Retain. The batch may have
// got other tasks since.
type endedBatch struct {
	name string
	at   int64
}

func (m *Machine[V]) findOrAddBatch(name string) *batch[V] {
	b := m.batches[name]
	if b == nil {
		b = &batch[V]{name: name}
		m.batches[name] = b
	}
	return b
}

// count counts a task that has ended.
func (b *batch[V]) count(o Outcome) {
	if o == OK {
		b.ok++
	} else {
		b.failed++
	}
}

// taskLeftBatch records that a task of a batch has ended or was dropped. After the last one it
// notifies the batch's watchers.
func (m *Machine[V]) taskLeftBatch(out *Out[V], b *batch[V]) {
	b.pending--
	if b.pending > 0 {
		return
	}

	for _, who := range b.watchers {
		b.notify(out, who)
	}
	b.watchers, b.endedAt = nil, m.now

	m.endedBatches = append(m.endedBatches, endedBatch{b.name, m.now})
	if !m.keepsAll && len(m.endedBatches) > m.limits.maxRetained() {
		m.forgetOldestBatch()
	}
}

// rejoinBatch counts a failed task as pending again. A batch that has ended stays as it is.
func (m *Machine[V]) rejoinBatch(t *Task[V]) {
	if t.Batch() == "" {
		return
	}
	b := m.batches[t.Batch()]
	if b == nil || b.pending == 0 {
		return
	}
	b.failed = max(b.failed-1, 0)
	b.pending++
	t.rare.batch = b
}

func (b *batch[V]) notify(out *Out[V], who machine.Who) {
	out.addDetails(BatchFinished, who, Details[V]{Text: b.name, OK: b.ok, Failed: b.failed})
}

// forgetOldestBatch forgets the batch that ended first, unless it got other tasks since.
func (m *Machine[V]) forgetOldestBatch() {
	ended := m.endedBatches[0]
	m.endedBatches = m.endedBatches[1:]
	if len(m.endedBatches) == 0 {
		m.endedBatches = nil
	}

	if b := m.batches[ended.name]; b != nil && b.pending == 0 && b.endedAt == ended.at {
		delete(m.batches, ended.name)
	}
}

// WatchBatch sends the caller a BatchFinished effect when all tasks of a batch have ended. It comes
// at once if that is so, or if the batch is not known. Parked tasks have not ended.
func (m *Machine[V]) WatchBatch(out *Out[V], who machine.Who, name string) {
	b := m.batches[name]
	switch {
	case b == nil:
		(&batch[V]{name: name}).notify(out, who)
	case b.pending == 0:
		b.notify(out, who)
	default:
		b.watchers = append(b.watchers, who)
	}
}

// UnwatchBatch ends a WatchBatch. It reports whether the caller was watching a batch.
func (m *Machine[V]) UnwatchBatch(who machine.Who) bool {
	for _, b := range m.batches {
		if i := slices.Index(b.watchers, who); i >= 0 {
			b.watchers = slices.Delete(b.watchers, i, i+1)
			return true
		}
	}
	return false
}

// unwatchBatchesOf ends what a session watches.
func (m *Machine[V]) unwatchBatchesOf(s machine.Session) {
	for _, b := range m.batches {
		b.watchers = slices.DeleteFunc(b.watchers, func(w machine.Who) bool { return w.Session == s })
	}
}

package taskqueue

import (
	"cmp"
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
	unread     bool // the batch has ended, and no watcher has had its counts since

	keptUntil int64 // when the last result expires that has a Spec.Retain; 0: none has
	recheckAt int64 // the time of its entry in Machine.lastingBatches; 0: it has none
}

// lastingBatch is a batch that is kept beyond Limits.Retain, until a time at least.
type lastingBatch = keyTimer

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
	if len(b.watchers) > 0 {
		m.markRead(b)
	} else {
		b.unread = m.idRules.Strict && b.ok > 0
	}
	b.watchers, b.endedAt = nil, m.now

	m.endedBatches = append(m.endedBatches, endedBatch{b.name, m.now})
	if !m.keepsAll && len(m.endedBatches) > m.limits.maxRetained() {
		m.forgetOldestBatch()
	}
}

// rejoinBatch counts a failed task as pending again. Without IDRules.Strict, a batch that has ended stays as it is.
func (m *Machine[V]) rejoinBatch(t *Task[V]) {
	if t.Batch() == "" {
		return
	}
	b := m.batches[t.Batch()]
	if b == nil || b.pending == 0 && (!m.idRules.Strict || b.failed == 0) {
		return
	}
	b.failed = max(b.failed-1, 0)
	b.pending++
	t.rare.batch = b
}

func (b *batch[V]) notify(out *Out[V], who machine.Who) {
	out.addDetails(BatchFinished, who, Details[V]{Text: b.name, OK: b.ok, Failed: b.failed})
}

// markRead records that a watcher has the counts of a batch, which then expires after Limits.Retain unless it is kept.
func (m *Machine[V]) markRead(b *batch[V]) {
	at := max(b.keptUntil, addTime(m.now, m.limits.retain()))
	if b.unread && b.recheckAt > at {
		m.lastingBatches.remove(slices.Index(m.lastingBatches, lastingBatch{b.recheckAt, b.name}))
		b.recheckAt = at
		m.lastingBatches.push(lastingBatch{at, b.name})
	}
	b.unread = false
}

// forgetOldestBatch forgets the batch that ended first, unless it got other tasks since.
func (m *Machine[V]) forgetOldestBatch() {
	ended := m.endedBatches[0]
	m.endedBatches = m.endedBatches[1:]
	if len(m.endedBatches) == 0 {
		m.endedBatches = nil
	}

	if b := m.batches[ended.name]; b != nil && b.pending == 0 && b.endedAt == ended.at && b.recheckAt == 0 {
		m.forgetUnlessKept(b)
	}
}

// keepBatchWith keeps the batch of a task that has just ended as long as the task's result.
func (m *Machine[V]) keepBatchWith(t *Task[V]) {
	if r := t.rare; m.deployRules && r.retain != 0 && t.Batch() != "" {
		r.batch.keptUntil = max(r.batch.keptUntil, addTime(m.now, r.retain))
	}

	// Otherwise a later task would begin the batch anew, and AwaitBatch would count no failure.
	if b := t.rare.batch; m.idRules.Strict && t.HasFailed() && t.Batch() != "" {
		b.keptUntil = max(b.keptUntil, addTime(m.now, cmp.Or(m.limits.RetainFailed, batchRetain)))
	}
}

// forgetUnlessKept forgets a batch whose Limits.Retain is over, or moves it to lastingBatches.
func (m *Machine[V]) forgetUnlessKept(b *batch[V]) {
	until := b.keptUntil
	if b.unread { // its submitter may only have paused; canKeepBatch bounds their number
		until = max(until, addTime(b.endedAt, batchRetain))
	}

	if until <= m.now {
		delete(m.batches, b.name)
		return
	}
	b.recheckAt = until
	m.lastingBatches.push(lastingBatch{b.recheckAt, b.name})
}

// recheckLastingBatch handles the first of lastingBatches, whose time has come.
func (m *Machine[V]) recheckLastingBatch() {
	b := m.batches[m.lastingBatches.pop().name]
	b.recheckAt = 0

	if b.pending == 0 { // otherwise the batch enters endedBatches again
		b.keptUntil = max(b.keptUntil, addTime(b.endedAt, m.limits.retain()))
		m.forgetUnlessKept(b)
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
		m.markRead(b)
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

package taskqueue

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Frozen is a snapshot of a machine as it was when Freeze was called. It is written in parts while the
// machine goes on.
//
// There is no copy of the tasks. A task that is about to change or to be forgotten, and is not
// written yet, is written first: whatever changes a task calls keep before. So do Find, FindNumber
// and FindLeased, because their callers may change what they keep beside the task, such as the
// journal of a run. Tasks that came later have higher numbers than last.
type Frozen[V any] struct {
	m           *Machine[V]
	sink        machine.Sink
	w           *writer[V]
	appendExtra func(b []byte, t *Task[V]) []byte

	last    uint64            // the number of the last task when Freeze was called
	chunks  []uint64          // the places in numberIndex.chunks that there were
	next    int               // index in chunks of the one that Next continues with
	slot    uint64            // the task in that chunk that Next continues with
	written map[uint64]uint64 // by chunk, a bit for each task that keep has written
}

// What a part begins with.
const (
	partHead  = iota // all but the tasks that have numbers
	partTasks        // any number of tasks, in any order
)

// Freeze begins a snapshot in parts. It writes the first part at once, which takes time by the
// number of keys, workers, batches, schedules and waiting tasks; Next writes the others. appendVal
// appends a value, and appendExtra what the host keeps beside a task. A machine can have one Frozen
// at a time.
func (m *Machine[V]) Freeze(sink machine.Sink, appendVal func([]byte, V) []byte, appendExtra func(b []byte, t *Task[V]) []byte) *Frozen[V] {
	w := &writer[V]{b: append(sink.Begin(), partHead), appendVal: appendVal, shelf: m.shelf, inParts: true}
	_, w.forDigest = sink.(machine.DigestSink)
	w.head(m)
	w.waitingLine(&m.waiting)
	w.schedules(m)
	sink.End(w.b)

	f := &Frozen[V]{
		m: m, sink: sink, w: w, appendExtra: appendExtra,
		last: m.lastNumber, chunks: m.byNumber.chunksFrom(0), written: map[uint64]uint64{},
	}
	m.setFrozen(f)
	return f
}

func (m *Machine[V]) setFrozen(f *Frozen[V]) { m.frozen, m.dispatch.frozen = f, f }

// Next writes a part of about size bytes, and reports whether it was the last one.
func (f *Frozen[V]) Next(size int) (last bool) {
	w := f.w
	w.b = append(f.sink.Begin(), partTasks)
	for end := len(w.b) + size; f.next < len(f.chunks) && len(w.b) < end; {
		at := f.chunks[f.next]
		c := f.m.byNumber.chunks[at]
		if c == nil || f.slot == chunkSize {
			f.next++
			f.slot = 0
			continue
		}

		if t := c.tasks[f.slot]; t != nil && t.Number <= f.last && !f.isWritten(at, f.slot) {
			f.task(t)
		}
		f.slot++
	}
	f.sink.End(w.b)

	last = f.next == len(f.chunks)
	if last {
		f.Close()
	}
	return last
}

// Close ends the snapshot, complete or not.
func (f *Frozen[V]) Close() {
	if f.m.frozen == f {
		f.m.setFrozen(nil)
	}
}

// keep is called before a task changes. f may be nil: there is no snapshot. So may t.
func (f *Frozen[V]) keep(t *Task[V]) {
	if f != nil && t != nil {
		f.writeUnchanged(t)
	}
}

// skip keeps a task out of the snapshot that the machine did not have at Freeze, or that was written
// when it left. f may be nil.
func (f *Frozen[V]) skip(t *Task[V]) {
	if f != nil {
		f.written[t.Number/chunkSize] |= 1 << (t.Number % chunkSize)
	}
}

// writeUnchanged writes a task as a part of its own, unless it is written already or came after Freeze.
func (f *Frozen[V]) writeUnchanged(t *Task[V]) {
	if t.Number == 0 || t.Number > f.last || f.next == len(f.chunks) {
		return
	}
	at, slot := t.Number/chunkSize, t.Number%chunkSize
	passed := cmp.Or(cmp.Compare(at, f.chunks[f.next]), cmp.Compare(slot, f.slot)) < 0
	if passed || f.isWritten(at, slot) || !f.m.Has(t) {
		return
	}

	f.written[at] |= 1 << slot
	f.w.b = append(f.sink.Begin(), partTasks)
	f.task(t)
	f.sink.End(f.w.b)
}

func (f *Frozen[V]) isWritten(chunk, slot uint64) bool { return f.written[chunk]>>slot&1 != 0 }

func (f *Frozen[V]) task(t *Task[V]) {
	w := f.w
	begin := len(w.b)
	w.uint(t.Number)
	w.task(t)
	if !w.forDigest { // a restore numbers the positions anew
		w.int(t.position)
	}
	if t.worker == nil {
		w.uint(0)
	} else {
		w.uint(uint64(t.worker.session))
	}
	w.scratch = f.appendExtra(w.scratch[:0], t)
	w.bytes(w.scratch)
	machine.ReportElement(f.sink, 0, w.b[begin:])
}

// thawing is a snapshot in parts that is being read. Its tasks get into their lists when all of
// them are there.
type thawing[V any] struct {
	restorer[V]

	hasHead              bool
	ready, leased, ended []*Task[V]
}

// Thaw reads a part that Freeze or Next wrote, into a machine of New. The parts come in their
// order, and Thawed after the last one. parse parses a value, and parseExtra what appendExtra
// appended for a task; neither may keep the bytes. After an error, or without Thawed, the machine
// is of no use.
func (m *Machine[V]) Thaw(part []byte, parse func([]byte) (V, error), parseExtra func(t *Task[V], b []byte) error) error {
	if m.thawing == nil {
		m.thawing = &thawing[V]{restorer: restorer[V]{m: m, parse: parse}}
	}
	r := m.thawing
	r.reader = newReader(part)

	if r.Byte() == partHead {
		r.head(true)
		r.waitingLine()
		r.schedules()
		r.hasHead = true
		return r.end()
	}

	for !r.atEnd() {
		t, extra := r.numberedTask()
		if r.Bad() {
			return ErrMalformed
		}
		if err := parseExtra(t, extra); err != nil {
			return err
		}
	}
	return nil
}

// numberedTask reads what Frozen.task wrote.
func (r *thawing[V]) numberedTask() (t *Task[V], extra []byte) {
	m := r.m
	number := r.Uvarint()
	r.require(r.hasHead && number > 0 && number <= m.lastNumber && !m.HasNumber(number))

	t = r.task()
	t.position = r.Varint()
	if s := r.session(); s != 0 {
		t.worker = m.dispatch.workers[s]
	}
	r.require((t.worker != nil) == (t.State == Leased))
	extra = r.Bytes()
	if r.Bad() {
		return t, nil
	}

	t.Number = number
	r.add(t)
	switch t.State {
	case Ready:
		r.ready = append(r.ready, t)
	case Leased:
		r.leased = append(r.leased, t)
	case Ended:
		r.ended = append(r.ended, t)
	}
	return t, extra
}

// Thawed is called after the last part. It puts the tasks into their lists.
func (m *Machine[V]) Thawed() error {
	r, d := m.thawing, m.dispatch
	m.thawing = nil
	if r == nil || !r.hasHead {
		return ErrMalformed
	}

	sortByPosition(r.ready)
	for _, t := range r.ready {
		d.pushReady(t, false)
	}
	r.queueLanes()

	sortByPosition(r.leased)
	for _, t := range r.leased {
		d.assignAgain(t, t.worker)
	}
	for _, s := range d.sortedSessions() {
		d.updateWorker(d.workers[s])
	}

	sortByPosition(r.ended)
	for _, t := range r.ended {
		m.retainedList(t).push(t)
	}
	m.updateScheduleTime()
	return nil
}

// sortByPosition sorts tasks so that those of each list are in its order.
func sortByPosition[V any](tasks []*Task[V]) {
	slices.SortFunc(tasks, func(a, b *Task[V]) int { return cmp.Compare(a.position, b.position) })
}

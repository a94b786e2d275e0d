package taskqueue

// An ended task outside the machine: its bytes in the host's archive, and its way back.

// AppendEnded appends an ended task, without its ID, in the form that ParseEnded reads. That form is
// stored.
func (m *Machine[V]) AppendEnded(b []byte, t *Task[V], appendVal func([]byte, V) []byte) []byte {
	w := writer[V]{b: b, appendVal: appendVal, scratch: m.scratch, omitsIDs: true}
	class := &t.lane.class.classID
	w.uint(t.Number, uint64(m.Retention(t)))
	w.text(class.Kind)
	w.text(class.Labels)
	w.text(t.Key())
	w.byte(class.flags()&^(classSuspect|classHasLeave), byte(t.Priority()))
	w.task(t)

	m.scratch = w.scratch
	return w.b
}

// ParseEnded returns the task that AppendEnded wrote at the beginning of b, and the rest of b. The task
// belongs to no machine. It can be read and watched, and operations that do nothing to an ended task
// accept it; all others need Revive first.
func ParseEnded[V any](id string, b []byte, parse func([]byte) (V, error)) (t *Task[V], rest []byte, err error) {
	r := restorer[V]{reader: newReader(b), m: &Machine[V]{}, parse: parse}
	number, retain := r.Uvarint(), r.time()

	c := &class[V]{classID: classID{Kind: r.Text(), Labels: r.Text()}}
	f := &flow[V]{key: &key[V]{name: r.Text()}}
	flags := r.Flags(classIdempotent | classLost)
	c.Idempotent, c.Lost, f.rank = flags&classIdempotent != 0, flags&classLost != 0, rankOf(int8(r.Byte()), 0)

	r.lanes = []*lane[V]{{class: c, flow: f}}
	t = r.task()
	if r.Bad() || t.State != Ended || retain == 0 {
		return nil, nil, ErrMalformed
	}

	t.Number, t.ID = number, id
	if rare := t.needRare(); rare.retainFailed == 0 {
		rare.retain = retain
	}
	return t, r.Rest(), nil
}

// Has reports whether a task is in the machine, and not a copy from the archive.
func (m *Machine[V]) Has(t *Task[V]) bool { return m.byNumber.find(t.Number) == t }

// Revive takes a task of ParseEnded back into the machine, as an ended one. The machine must have no task
// with its ID.
func (m *Machine[V]) Revive(t *Task[V]) {
	m.dispatch.add(t, t.lane.class.classID, t.Key(), t.lane.flow.rank)
	m.byNumber.add(t)
	m.byID[t.ID] = t
	m.frozen.skip(t)
	m.retain(t)
}

// AddEnded adds a task of ParseEnded under the next number, as if it had been submitted and had ended now. The machine
// must have no task with its ID.
func (m *Machine[V]) AddEnded(t *Task[V]) {
	m.lastNumber++
	t.Number, t.Submitted, t.Since, t.Generated = m.lastNumber, m.now, m.now, false
	m.Revive(t)
}

// EachUnfinished calls f with each task that has not ended, the lowest number first.
func (m *Machine[V]) EachUnfinished(f func(t *Task[V])) {
	for t := range m.byNumber.above(0) {
		if t.State != Ended {
			f(t)
		}
	}
}

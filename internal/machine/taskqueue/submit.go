package taskqueue

import "github.com/distgear/distgear/internal/machine"

// Item is a task to be submitted.
type Item[V any] struct {
	Task *Task[V] // zero, or with the Number and Submitted that it has already: see AddEndedOutside. The machine owns it from then on
	Spec Spec
	Val  V // the input

	Generated  bool // see Task.Generated
	Unarchived bool // the host knows that its archive does not have the ID
}

// SubmitOptions say how tasks are submitted.
type SubmitOptions struct {
	Wait  bool // while the executor is full, the tasks wait for room
	Watch bool // the submitter's session watches each task

	// Depth is Deeper than that of the task that submits; 0: the submitter is no task. It makes further room.
	Depth uint8
	// Awaited says that the submitter waits for the tasks, so they get Depth at once.
	Awaited bool
	// SharesKey says that the submitter is a task of this machine with the key of the tasks.
	SharesKey bool
}

// claimOf returns the claim that a task gets when it is submitted. waits says that the submitter has to wait for
// room, which its own tasks make. A task with a key does not overtake others of its key for that.
func (o *SubmitOptions) claimOf(s *Spec, waits bool) claim {
	if o.Awaited || waits && s.Key == "" {
		return claimOf(o.Depth, o.SharesKey && s.Key != "")
	}
	return 0
}

// Submit adds tasks in their order, and returns how many were accepted. It does not keep items.
//
// A task whose ID is known is not added again: its Task stays zero, and Watch is for the older
// task. A task that can never be accepted is answered TaskRefused, with ErrInvalid or ErrConflict.
// Both count as accepted.
//
// When the executor is full, n is less than len(items). With Wait, waits is true: the other tasks
// wait for room, and SubmissionAccepted follows when all of them are accepted.
func (m *Machine[V]) Submit(out *Out[V], who machine.Who, opts SubmitOptions, items []Item[V]) (n int, waits bool) {
	// Only a deeper submission overtakes one that waits.
	for n < len(items) && (m.waiting.first == nil || m.waiting.first.opts.Depth < opts.Depth) {
		it := &items[n]
		if err := it.Spec.validate(m.longestID()); err != nil {
			out.refuse(who, it.Spec.ID, err)
		} else if !m.joinKnown(out, who, opts, m.findKnown(it.Spec.ID, it.Unarchived), it.Spec.Identity()) {
			if !m.hasRoomFor(it.Spec.ID, it.Spec.Batch, opts.Depth) {
				break
			}
			m.prepare(it, opts.claimOf(&it.Spec, false))
			m.accept(out, it.Task, who, opts)
		}
		n++
	}

	if n < len(items) && opts.Wait {
		m.waitForRoom(out, who, opts, items[n:], n)
		waits = true
	}

	m.settle(out)
	return n, waits
}

// hasRoomFor reports whether a submission with a SubmitOptions.Depth may add a task.
func (m *Machine[V]) hasRoomFor(id, batch string, depth uint8) bool {
	if m.limits.Capacity != 0 && m.Unfinished()/(1+int(depth)) >= m.limits.Capacity {
		return false
	}
	return (id == "" || m.canKeepAnother()) && (batch == "" || m.canKeepBatch(batch))
}

// findKnown returns the task that has a submitted ID already; nil: there is none.
func (m *Machine[V]) findKnown(id string, unarchived bool) *Task[V] {
	switch {
	case id == "":
		return nil
	case unarchived:
		return m.byID[id]
	}
	return m.findAnywhere(id)
}

// joinKnown reports whether t, the result of findKnown, is a task. If so, it watches the task for the
// submitter, or refuses the submitter's task if that is other work.
func (m *Machine[V]) joinKnown(out *Out[V], who machine.Who, opts SubmitOptions, t *Task[V], submitted Identity) bool {
	if t == nil {
		return false
	}

	if m.conflicts(t, submitted) {
		out.refuse(who, t.ID, ErrConflict)
		return true
	}

	if opts.Watch {
		m.Watch(out, who.Session, t)
	}
	if opts.Awaited {
		m.deepen(t, claimOf(opts.Depth, opts.SharesKey && t.Key() != ""))
	}
	return true
}

// prepare sets the fields of an item's task. The task has no number yet.
func (m *Machine[V]) prepare(it *Item[V], c claim) {
	t, s := it.Task, &it.Spec
	t.ID, t.val, t.Generated = s.ID, it.Val, it.Generated
	t.Timeout, t.FixedTimeout, t.Size, t.Retries = s.Timeout, s.FixedTimeout, s.Size, s.Retries
	m.dispatch.add(t, classID{Kind: s.Kind, Labels: s.Labels, Idempotent: s.Idempotent}, s.Key, rankOf(s.Priority, c))

	if s.Batch != "" || s.Deadline != 0 || s.Retain != 0 || s.Sums != "" {
		t.rare = &rareFields[V]{batchName: s.Batch, deadline: s.Deadline, retain: s.Retain, sums: s.Sums}
		if s.joinsBatch() {
			t.rare.batch = m.findOrAddBatch(s.Batch)
			t.rare.batch.pending++
		}
	}
	if !s.Backoff.IsZero() {
		t.needRare().long = &longFields{backoff: s.Backoff}
	}
	if s.NotBefore > m.now {
		t.State, t.Since = Delayed, s.NotBefore
	}
}

// accept gives a prepared task its number, unless it has one, and its first state.
func (m *Machine[V]) accept(out *Out[V], t *Task[V], who machine.Who, opts SubmitOptions) {
	if t.Number == 0 {
		t.Number, t.Submitted = m.lastNumber+1, m.now
	}
	m.lastNumber = max(m.lastNumber, t.Number)

	m.byNumber.add(t)
	if t.ID != "" {
		m.byID[t.ID] = t
	}
	m.noteOpen(t)
	if opts.Watch {
		t.watcher = who.Session
	}
	m.reportMove(out, t, 0, MoveAccepted)

	if m.deadlinePassed(t) {
		m.end(out, t, NeverRan, CauseDeadline)
		return
	}

	if t.State == Delayed && t.Since > m.now {
		m.counts[Delayed]++
		m.beginWaiting(t)
	} else {
		m.makeReady(t, false)
	}
	m.setTimer(t)
}

// AddEndedOutside counts tasks that the host has run without the machine. last is the highest
// number that it gave to such a task, or to a task that it will submit with its number.
func (m *Machine[V]) AddEndedOutside(last, ended uint64) {
	m.lastNumber = max(m.lastNumber, last)
	m.totalEnded += ended
}

// waitingLine has the submissions that wait for room: the deepest first, and otherwise in their order.
type waitingLine[V any] struct {
	first, last *submission[V]
	tasks       int // of all submissions
}

// submission is the part of a call of Submit that waits for room.
type submission[V any] struct {
	who        machine.Who
	opts       SubmitOptions
	tasks      []*Task[V] // prepared
	accepted   int        // tasks that do not wait any more, or never did
	prev, next *submission[V]
}

func (l *waitingLine[V]) push(s *submission[V]) {
	s.prev = l.last
	if s.prev != nil && s.prev.opts.Depth < s.opts.Depth { // the deep submissions are few, so search from the front
		for s.next = l.first; s.next.opts.Depth >= s.opts.Depth; {
			s.next = s.next.next
		}
		s.prev = s.next.prev
	}

	if s.prev != nil {
		s.prev.next = s
	} else {
		l.first = s
	}
	if s.next != nil {
		s.next.prev = s
	} else {
		l.last = s
	}
	l.tasks += len(s.tasks)
}

func (l *waitingLine[V]) remove(s *submission[V]) {
	if s.prev != nil {
		s.prev.next = s.next
	} else {
		l.first = s.next
	}
	if s.next != nil {
		s.next.prev = s.prev
	} else {
		l.last = s.prev
	}
	l.tasks -= len(s.tasks)
}

// waitForRoom puts what is left of a submission into the waiting line.
func (m *Machine[V]) waitForRoom(out *Out[V], who machine.Who, opts SubmitOptions, items []Item[V], accepted int) {
	s := &submission[V]{who: who, opts: opts, accepted: accepted}
	for i := range items {
		if err := items[i].Spec.validate(m.longestID()); err != nil {
			out.refuse(who, items[i].Spec.ID, err)
			s.accepted++
			continue
		}
		m.prepare(&items[i], opts.claimOf(&items[i].Spec, true))
		s.tasks = append(s.tasks, items[i].Task)
	}
	m.waiting.push(s)
	if opts.Depth > 0 {
		out.Effects = append(out.Effects, Effect[V]{Code: SubmissionWaits, To: who})
	}
}

// admitWaiting accepts waiting tasks while there is room.
func (m *Machine[V]) admitWaiting(out *Out[V]) {
	for s := m.waiting.first; s != nil; s = m.waiting.first {
		if !m.admit(out, s) {
			return
		}
		m.waiting.remove(s)
		out.Effects = append(out.Effects, Effect[V]{Code: SubmissionAccepted, To: s.who})
	}
}

// admit accepts the tasks of a waiting submission, and reports whether there was room for all of them.
func (m *Machine[V]) admit(out *Out[V], s *submission[V]) bool {
	for len(s.tasks) > 0 {
		t := s.tasks[0]
		known := m.joinKnown(out, s.who, s.opts, m.findKnown(t.ID, false), t.Identity())
		if !known && !m.hasRoomFor(t.ID, t.Batch(), s.opts.Depth) {
			return false
		}

		s.tasks[0] = nil
		s.tasks = s.tasks[1:]
		m.waiting.tasks--
		s.accepted++
		if known {
			m.discard(out, t)
		} else {
			m.accept(out, t, s.who, s.opts)
		}
	}
	return true
}

// discard forgets a prepared task that is not accepted.
func (m *Machine[V]) discard(out *Out[V], t *Task[V]) {
	m.dispatch.forget(t)
	if t.rare != nil && t.rare.batch != nil {
		m.taskLeftBatch(out, t.rare.batch)
	}
	*t = Task[V]{}
}

// AbandonSubmission drops the tasks of a submission that wait for room. It returns how many others
// had been accepted; ok is false if the submission does not wait.
func (m *Machine[V]) AbandonSubmission(out *Out[V], who machine.Who) (accepted int, ok bool) {
	for s := m.waiting.first; s != nil; s = s.next {
		if s.who == who {
			m.dropSubmission(out, s)
			m.settle(out)
			return s.accepted, true
		}
	}
	return 0, false
}

// dropSubmissionsOf drops the waiting submissions of a session.
func (m *Machine[V]) dropSubmissionsOf(out *Out[V], session machine.Session) {
	for s := m.waiting.first; s != nil; {
		next := s.next
		if s.who.Session == session {
			m.dropSubmission(out, s)
		}
		s = next
	}
}

func (m *Machine[V]) dropSubmission(out *Out[V], s *submission[V]) {
	m.waiting.remove(s)
	for _, t := range s.tasks {
		m.discard(out, t)
	}
}

package taskqueue

import "github.com/distgear/distgear/internal/machine"

// The values of waiting tasks may move to the host's Shelf, which is on disk. Neither an effect nor a snapshot shows
// where a value is, so each replica decides that for itself.
//
// Only delayed, ready and parked tasks are shelved. A task gets its value back when it is leased, when it ends, and
// before the value is replaced. A timer, a signal or an operator's query leaves the value where it is.

// A Shelf holds the values of waiting tasks, together with what the host keeps beside them.
type Shelf[V any] interface {
	// Weight returns how many bytes of memory Put would free.
	Weight(t *Task[V]) int

	// Put takes over the value of a task.
	Put(t *Task[V], val V)

	// Peek returns what Put was given. Take also ends the effect of Put.
	Peek(t *Task[V]) V
	Take(t *Task[V]) V
}

// shelving is the part of a Machine that chooses the tasks for its Shelf.
//
// The task that has waited longest goes first. By due time, the values of an old backlog would fill the memory, and
// each short wait of another task would cost a write and a read.
type shelving[V any] struct {
	shelf Shelf[V] // nil: all values stay in memory

	// unweighed are the tasks that have begun to wait since the last ShelfUsage. Most are leased by then, and the
	// host has completed the others.
	unweighed []*Task[V]

	line    machine.Ring[uint64] // the numbers of all weighed tasks, and of some that no longer are
	weighed int                  // tasks that have a weight and are not shelved

	inMemory, onShelf int64 // sums of the weights
}

// shelfFlags say where the value of a task is.
type shelfFlags uint8

const (
	shelved shelfFlags = 1 << iota
	inShelfLine
)

// UseShelf lets the machine move values to a shelf. It is called once, before or after the machine has tasks.
func (m *Machine[V]) UseShelf(s Shelf[V]) {
	m.shelf = s
	m.EachUnfinished(m.beginWaiting)
}

// IsShelved reports whether the task's value is on the shelf.
func (t *Task[V]) IsShelved() bool { return t.shelving&shelved != 0 }

// Value returns the task's input, or its result once it has ended OK. It panics if the task is shelved: use
// Machine.ValueOf for a task that may be waiting.
func (t *Task[V]) Value() V {
	if t.IsShelved() {
		panic("the value of a shelved task is used")
	}
	return t.val
}

// ValueOf is Task.Value for any task.
func (m *Machine[V]) ValueOf(t *Task[V]) V { return valueOf(m.shelf, t) }

func valueOf[V any](shelf Shelf[V], t *Task[V]) V {
	if t.IsShelved() {
		return shelf.Peek(t)
	}
	return t.Value()
}

// beginWaiting is called when a task may have begun to wait.
func (m *Machine[V]) beginWaiting(t *Task[V]) {
	if m.shelf != nil && t.weight == 0 {
		m.unweighed = append(m.unweighed, t)
	}
}

// endWaiting brings the value of a task into memory, and takes it out of the sums.
func (m *Machine[V]) endWaiting(t *Task[V]) {
	switch {
	case t.weight == 0:
		return
	case t.IsShelved():
		t.shelving &^= shelved
		t.val = m.shelf.Take(t)
		m.onShelf -= int64(t.weight)
	default:
		m.weighed--
		m.inMemory -= int64(t.weight)
	}
	t.weight = 0
}

// Unshelve brings the value of a task into memory, where it stays until the next call of Shelve at least.
func (m *Machine[V]) Unshelve(t *Task[V]) {
	if t.weight != 0 {
		m.endWaiting(t)
		m.beginWaiting(t)
	}
}

// ShelfUsage returns the weights of the waiting tasks. A host with a shelf calls it after each change of the machine.
func (m *Machine[V]) ShelfUsage() (inMemory, onShelf int64) {
	for _, t := range m.unweighed {
		m.weigh(t)
	}
	clear(m.unweighed)
	m.unweighed = m.unweighed[:0]

	// Without a Shelve, nothing else shortens the line.
	if m.line.Len() > 2*m.weighed+1024 {
		m.line.Filter(func(number *uint64) bool { return m.shelfCandidate(*number) != nil })
	}
	return m.inMemory, m.onShelf
}

func (m *Machine[V]) weigh(t *Task[V]) {
	if t.weight != 0 || t.State == Leased || t.State == Ended {
		return
	}
	t.weight = uint32(m.shelf.Weight(t))
	if t.weight == 0 {
		return
	}

	m.weighed++
	m.inMemory += int64(t.weight)
	if t.shelving&inShelfLine == 0 {
		t.shelving |= inShelfLine
		m.line.Push(t.Number)
	}
}

// shelfCandidate returns the task of a number in the line if it can be shelved. Otherwise the caller must drop the number.
func (m *Machine[V]) shelfCandidate(number uint64) *Task[V] {
	t := m.byNumber.find(number)
	if t != nil && (t.weight == 0 || t.IsShelved()) {
		t.shelving &^= inShelfLine
		return nil
	}
	return t
}

// Shelve moves the value of one task to the shelf, and reports whether there was one.
func (m *Machine[V]) Shelve() bool {
	for m.line.Len() > 0 {
		t := m.shelfCandidate(m.line.Pop())
		if t == nil {
			continue
		}

		var none V
		m.shelf.Put(t, t.val)
		t.val, t.shelving = none, shelved
		m.weighed--
		m.inMemory -= int64(t.weight)
		m.onShelf += int64(t.weight)
		return true
	}
	return false
}

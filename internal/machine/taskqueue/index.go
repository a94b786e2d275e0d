package taskqueue

import (
	"iter"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Find returns the task with an ID; nil: there is none, or it is not kept any more.
func (m *Machine[V]) Find(id string) *Task[V] {
	t := m.byID[id]
	m.frozen.keep(t)
	return t
}

// FindNumber returns the task with a number; nil: there is none, or it is not kept any more.
func (m *Machine[V]) FindNumber(n uint64) *Task[V] {
	t := m.byNumber.find(n)
	m.frozen.keep(t)
	m.lastFound = n
	return t
}

// LastFound returns the task that FindNumber has found last since ForgetFound, or nil. After a panic, that is the
// likely cause.
func (m *Machine[V]) LastFound() *Task[V] { return m.byNumber.find(m.lastFound) }

// ForgetFound makes LastFound return nil.
func (m *Machine[V]) ForgetFound() { m.lastFound = 0 }

// FindLeased returns the task that a session has under a lease; nil: the lease is stale.
func (m *Machine[V]) FindLeased(s machine.Session, l Lease) *Task[V] {
	t := m.FindNumber(l.Number)
	if t == nil || t.State != Leased || t.Epoch != l.Epoch || t.Worker() != s {
		return nil
	}
	return t
}

// HasNumber reports whether there is a task with a number.
func (m *Machine[V]) HasNumber(n uint64) bool { return m.byNumber.find(n) != nil }

// numberIndex finds tasks by their number. Numbers are dense and new ones are the largest, so tasks
// whose numbers follow each other share a chunk: that takes less memory and time than a map entry
// for each task.
type numberIndex[V any] struct {
	chunks map[uint64]*chunk[V] // by number / chunkSize
	places numberSet            // the keys of chunks, so that a page of a list need not sort them
	newest chunkRef[V]          // the chunk that add used last; it stays in chunks while it is empty
	found  chunkRef[V]          // the chunk that find used last
	spare  *chunk[V]            // an empty chunk for the next one; nil: none
}

const chunkSize = 64

type chunk[V any] struct {
	tasks [chunkSize]*Task[V]
	n     int // tasks
}

// chunkRef is a chunk and its place in numberIndex.chunks. The zero value is none.
type chunkRef[V any] struct {
	chunk *chunk[V]
	at    uint64
}

// add adds a task whose number is not in the index.
func (x *numberIndex[V]) add(t *Task[V]) {
	at := t.Number / chunkSize
	if x.newest.chunk == nil || x.newest.at != at {
		c := x.findOrAddChunk(at)
		if x.newest.chunk != nil && x.newest.chunk.n == 0 {
			x.removeChunk(x.newest.at, x.newest.chunk)
		}
		x.newest = chunkRef[V]{c, at}
	}

	c := x.newest.chunk
	c.tasks[t.Number%chunkSize] = t
	c.n++
}

func (x *numberIndex[V]) findOrAddChunk(at uint64) *chunk[V] {
	if c := x.chunks[at]; c != nil {
		return c
	}

	c := x.spare
	x.spare = nil
	if c == nil {
		c = &chunk[V]{}
	}
	if x.chunks == nil {
		x.chunks = map[uint64]*chunk[V]{}
	}
	x.chunks[at] = c
	x.places.add(at)
	return c
}

// removeChunk removes an empty chunk, and keeps its memory for the next one.
func (x *numberIndex[V]) removeChunk(at uint64, c *chunk[V]) {
	delete(x.chunks, at)
	x.places.remove(at)
	x.found, x.spare = chunkRef[V]{}, c
}

func (x *numberIndex[V]) findChunk(at uint64) *chunk[V] {
	if x.found.chunk != nil && x.found.at == at {
		return x.found.chunk
	}
	c := x.chunks[at]
	if c != nil {
		x.found = chunkRef[V]{c, at}
	}
	return c
}

// find returns the task with a number; nil: there is none.
func (x *numberIndex[V]) find(n uint64) *Task[V] {
	if c := x.findChunk(n / chunkSize); c != nil {
		return c.tasks[n%chunkSize]
	}
	return nil
}

// remove removes the task with a number, which is in the index.
func (x *numberIndex[V]) remove(n uint64) {
	at := n / chunkSize
	c := x.findChunk(at)
	c.tasks[n%chunkSize] = nil
	c.n--
	if c.n == 0 && c != x.newest.chunk { // the next task goes into the newest one
		x.removeChunk(at, c)
	}
}

// chunksFrom returns the places of the chunks from the one of a number on, sorted.
func (x *numberIndex[V]) chunksFrom(n uint64) []uint64 {
	all := make([]uint64, 0, len(x.chunks))
	for at, ok := x.places.atLeast(n / chunkSize); ok; at, ok = x.places.atLeast(at + 1) {
		all = append(all, at)
	}
	return all
}

// above returns the tasks whose numbers are above n, the lowest first.
func (x *numberIndex[V]) above(n uint64) iter.Seq[*Task[V]] {
	return func(yield func(*Task[V]) bool) {
		for at, ok := x.places.atLeast(n / chunkSize); ok; at, ok = x.places.atLeast(at + 1) {
			for _, t := range x.chunks[at].tasks {
				if t != nil && t.Number > n && !yield(t) {
					return
				}
			}
		}
	}
}

// below returns the tasks whose numbers are below n, the highest first; with n zero, all tasks.
func (x *numberIndex[V]) below(n uint64) iter.Seq[*Task[V]] {
	return func(yield func(*Task[V]) bool) {
		highest := n - 1 // the largest number if n is zero
		for at, ok := x.places.atMost(highest / chunkSize); ok; at, ok = x.places.atMost(at - 1) {
			for _, t := range slices.Backward(x.chunks[at].tasks[:]) {
				if t != nil && t.Number <= highest && !yield(t) {
					return
				}
			}
			if at == 0 {
				return
			}
		}
	}
}

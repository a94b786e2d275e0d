package statedump

// This file reads the frozen heap. The hub works whenever spend pauses, and so ends the life of all bytes that the heap
// has returned. Each function here pauses only before it reads.

import (
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The units of work. One is about the time in which a number is written.
const (
	workPerPause = 2000
	workOfRead   = 100 // it may go to the disk
	bytesPerWork = 32
)

type source struct {
	types
	frozen *heap.Frozen
	pause  func() error
	work   int

	unused []*memory
}

func (s *source) spend(work int) {
	if s.work += work; s.work >= workPerPause {
		s.work = 0
		failIf(s.pause())
	}
}

// find returns an object, which is valid until the next spend.
func (s *source) find(id uint64) (*heap.View, heap.Object) {
	s.spend(workOfRead)
	view := s.frozen.View()
	o, exists := view.Find(id)
	if !exists {
		fail("a pointer leads to the object %#x, which does not exist", id)
	}
	return view, o
}

// newMemory returns a memory with a list of changes. It may be given back with release.
func (s *source) newMemory(t *storedType, elements uint64, changes []byte) (m *memory) {
	if last := len(s.unused) - 1; last >= 0 {
		m, s.unused = s.unused[last], s.unused[:last]
	} else {
		m = new(memory)
	}
	m.reset(t, elements, changes)
	return m
}

func (s *source) release(m *memory) { s.unused = append(s.unused, m) }

// open returns the memory of an object.
func (s *source) open(id uint64, of shape) (m *memory) {
	view, o := s.find(id)
	if o.Size <= protocol.BlockSize {
		m = s.newMemory(of.typ, of.count, view.Block(o, 0))
	} else {
		m = s.newMemory(of.typ, of.count, nil)
		m.blocks, m.load = map[uint64]*block{}, func(number uint64) []byte {
			view, o := s.find(id)
			return view.Block(o, number)
		}
	}

	// Any other fact says that copies have added to a word at the same time. Its value is in the memory.
	for key, value := range o.Facts() {
		if place, isWide := catalogue.PlaceOfWide(key); isWide {
			m.setWide(place, value)
		}
	}
	return m
}

// eachBucket visits the entries of a map. They are valid until the next spend.
func (s *source) eachBucket(id uint64, visit func([]protocol.Entry)) {
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		view, o := s.find(id)
		var entries []protocol.Entry
		entries, cursor = view.Bucket(o, cursor)
		visit(entries)
	}
}

// describeBuffer reads a channel's fact. Only that has the length if the values have no size.
func (s *source) describeBuffer(id uint64) (isClosed bool, length uint64) {
	_, o := s.find(id)
	r := protocol.Reader{Rest: o.Fact(0)}
	isClosed, _, length = r.Bool(), r.Uint(), r.Uint()
	return isClosed, length
}

// buffered returns the changes of a value in a channel, which are valid until the next spend.
func (s *source) buffered(id, index uint64) []byte {
	view, o := s.find(id)
	return view.Buffered(o, index)
}

package statedump

// This file reads the frozen heap. The hub works whenever spend pauses, and so ends the life of all bytes that the heap
// has returned. Each function here pauses only before it reads.

import (
	"github.com/distgear/distgear/internal/hub/storedform"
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
	memories
	frozen *heap.Frozen
	pause  func() error
	work   int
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

// decode returns the memory that a list of changes makes. It may be given back with release.
func (s *source) decode(t *storedform.Type, elements uint64, changes []byte) *storedform.Memory {
	m := s.newMemory(t, elements)
	failIf(m.Decode(changes))
	return m
}

// open returns the memory of an object.
func (s *source) open(id uint64, of shape) (m *storedform.Memory) {
	view, o := s.find(id)
	if o.Size <= protocol.BlockSize {
		m = s.decode(of.Type, of.Count, view.Block(o, 0))
	} else {
		m = s.decode(of.Type, of.Count, nil)
		m.LoadBlock = func(number uint64) {
			view, o := s.find(id)
			failIf(m.Decode(view.Block(o, number)))
		}
	}

	// Any other fact says that copies have added to a word at the same time. Its value is in the memory.
	for key, value := range o.Facts() {
		if place, isWide := catalogue.PlaceOfWide(key); isWide {
			failIf(m.DecodeWide(place, value))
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

func (s *source) bufferOf(channel uint64) storedform.Buffer {
	_, o := s.find(channel)
	return storedform.BufferOf(o)
}

// buffered returns the changes of a value in a channel, which are valid until the next spend.
func (s *source) buffered(id, index uint64) []byte {
	view, o := s.find(id)
	return view.Buffered(o, index)
}

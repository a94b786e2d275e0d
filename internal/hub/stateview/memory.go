package stateview

// This file opens the objects of the heap.

import (
	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
)

const wordSize = storedform.WordSize

// A memory is an object, whose blocks are decoded when they are first used, or a value in a map or channel.
type memory struct {
	*reader
	storedform.Memory
	object heap.Object // with the ID 0 for a value

	// These are for an edit: see draft.go.
	isFresh, isChanged bool // a fresh memory has had nothing of the state
}

// memoryOf returns nil if the object is no memory of a known type.
func (r *reader) memoryOf(id uint64) *memory {
	if m := r.objects[id]; m != nil {
		return m
	}

	o, _ := r.heap.Find(id)
	s := r.catalogue.ShapeOf(o)
	if s.Class != storedform.OfMemory || s.Type == nil || s.Count == 0 {
		return nil
	}
	m := r.newMemory(s.Type, s.Count)
	m.object, m.LoadFact = o, o.Fact
	m.LoadBlock = func(number uint64) { m.decode(r.heap.Block(o, number)) }
	r.objects[id] = m
	return m
}

func (r *reader) newMemory(t *storedform.Type, elements uint64) *memory {
	r.catalogue.Work += workOfMemory
	m := &memory{reader: r}
	m.Reset(t, elements)
	return m
}

// decode ignores what no field has. An export refuses such a value, and the operator must then be able to see and replace it.
func (m *memory) decode(changes []byte) { _ = m.Decode(changes) }

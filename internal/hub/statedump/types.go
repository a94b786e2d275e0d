package statedump

// This file has what both directions add to package storedform: they give up at an unknown type, and they reuse memories.

import (
	"github.com/distgear/distgear/internal/hub/storedform"
)

// mostFields is the storedform.Types.MostFields of a whole file.
const mostFields = 2_000_000

type types struct{ *storedform.Types }

func newTypes() types { return types{&storedform.Types{MostFields: mostFields}} }

func (ts *types) add(entry string) {
	if !ts.Add(entry) {
		fail("the catalogue has an entry that is malformed, out of order or of a later release; leave the catalogue as it is, or upgrade the hub")
	}
}

// defined returns the type with a name, which the catalogue must have.
func (ts *types) defined(name string) *storedform.Type {
	t := ts.Defined(name)
	if t == nil {
		fail("the catalogue has no type %.200q", name)
	}
	return t
}

// numbered returns the type with a number, which the catalogue must have.
func (ts *types) numbered(number uint64) *storedform.Type {
	t := ts.Numbered(number)
	if t == nil {
		fail("the catalogue has no type with the number %d", number)
	}
	return t
}

// entryTypes returns the types of the keys and of the elements of a map.
func entryTypes(t *storedform.Type) (keys, elements *storedform.Type) {
	keys, elements = t.KeyType(), t.ElemType()
	if keys == nil {
		fail("the catalogue has no type %.200q", t.Key)
	}
	if elements == nil {
		fail("the catalogue has no type %.200q", t.Elem)
	}
	return keys, elements
}

// memories has those that were released.
type memories struct{ unused []*storedform.Memory }

// newMemory returns some zero elements, which are those of t.
func (ms *memories) newMemory(t *storedform.Type, elements uint64) (m *storedform.Memory) {
	if last := len(ms.unused) - 1; last >= 0 {
		m, ms.unused = ms.unused[last], ms.unused[:last]
	} else {
		m = new(storedform.Memory)
	}
	m.Reset(t, elements)
	return m
}

func (ms *memories) release(m *storedform.Memory) { ms.unused = append(ms.unused, m) }

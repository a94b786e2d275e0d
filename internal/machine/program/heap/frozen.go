package heap

// This file keeps one moment of a heap readable while commits go on. Only the replica that answers an operator does so. It
// spends none of a slice's budget, so that replica stays like the others.

import (
	"bytes"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostLoaded is the number of bytes from the store after which a Frozen forgets the pages that it has read.
const mostLoaded = 2 << 20

// A Frozen is a heap as it was between two commits. It keeps the former content of what has changed since, and one bit for each
// newer object. So it hardly outgrows the heap of its moment, however long it is read.
//
// It keeps single objects, and not their pages, because a collection changes the marks in every page.
type Frozen struct {
	Roots []protocol.Root
	Clock uint64 // the latest of any process

	heap    *Machine
	objects map[uint64]*object // nil once it keeps nothing more
	pages   map[pageKey]*page  // of their content
	newer   map[uint64]uint32  // the objects that were declared since, by the numbers of their groups
	room    int64              // bytes
	view    View
}

// Freeze returns the present moment, or nil while a commit is half applied. The Frozen ends when it would keep more than
// some bytes. Close must follow.
func (h *Machine) Freeze(room int64) *Frozen {
	if h.commit.sender != 0 {
		return nil
	}

	f := &Frozen{
		Roots: slices.Clone(h.roots), Clock: h.clock, heap: h, room: room,
		objects: map[uint64]*object{}, pages: map[pageKey]*page{}, newer: map[uint64]uint32{},
	}
	h.frozen = append(h.frozen, f)
	return f
}

// IsOf reports whether the moment is one of this heap. A heap that was dropped or restored anew has lost its pages.
func (f *Frozen) IsOf(h *Machine) bool { return f.heap == h }

// HasEnded reports whether the moment was closed, or has run out of room. It must not be read then.
func (f *Frozen) HasEnded() bool { return f.objects == nil }

// Close frees what the moment keeps.
func (f *Frozen) Close() {
	f.objects, f.pages, f.newer, f.view = nil, nil, nil, View{}
	f.heap.frozen = slices.DeleteFunc(slices.Clone(f.heap.frozen), func(other *Frozen) bool { return other == f })
}

// View returns a view of the moment, also within a commit. It is valid until the next call of the Frozen or of the heap.
func (f *Frozen) View() *View {
	if f.view.heap == nil || f.view.read+pageWeight*len(f.view.loaded) > mostLoaded {
		f.view = View{heap: f.heap, frozen: f}
	}
	return &f.view
}

func (f *Frozen) useRoom(size int) {
	if f.room -= int64(size); f.room < 0 {
		f.Close()
	}
}

func (f *Frozen) predates(id uint64) bool { return f.newer[id/groupSize]>>(id%groupSize)&1 != 0 }

// noteDeclared follows the declaration of an object.
func (h *Machine) noteDeclared(id uint64) {
	const weightOfGroup = 32 // bytes, as an entry of Frozen.newer

	// A refused declaration may name an object that exists.
	if h.refusal.sender != 0 {
		return
	}
	for _, f := range h.frozen {
		others := f.newer[id/groupSize]
		if f.newer[id/groupSize] = others | 1<<(id%groupSize); others == 0 {
			f.useRoom(weightOfGroup)
		}
	}
}

// preserve precedes each change of what a View reads in an object's record, and the freeing of the object.
func (h *Machine) preserve(id uint64, o *object) {
	for _, f := range h.frozen {
		if f.objects[id] != nil || f.predates(id) {
			continue
		}

		kept := &object{shape: o.shape, first: bytes.Clone(o.first)}
		size := pageWeight + cap(kept.first)
		if d := o.detail; d != nil {
			kept.detail = &detail{mapType: bytes.Clone(d.mapType), entries: d.entries, splits: d.splits, taken: d.taken, put: d.put}
			for _, one := range d.facts {
				kept.facts = append(kept.facts, fact{one.key, bytes.Clone(one.value)})
			}
			size += pageWeight * (1 + len(d.facts))
		}
		f.objects[id] = kept
		f.useRoom(size)
	}
}

// preservePage precedes each change and each removal of a page.
func (h *Machine) preservePage(key pageKey) {
	for _, f := range h.frozen {
		if isContent := protocol.Maker(key.space) != 0; isContent && f.pages[key] == nil && !f.predates(key.space) {
			kept := &page{data: h.cache.appendPage(nil, key)}
			f.pages[key] = kept
			f.useRoom(pageWeight + cap(kept.data))
		}
	}
}

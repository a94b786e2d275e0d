package stateview

// This file keeps the changes of an edit, and turns them into the records of one commit.
//
// An edit changes the reader's own decoded memory, and never the heap. So the functions that read a state also read it
// as it will be, and an edit that gives up has nothing to undo.

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// longRecord is the size from which a record of entries or values is ended. The hub cannot pause within one.
const longRecord = 4 << 10

// A draft is the commit of an edit so far.
type draft struct {
	nextID uint64
	shapes []newObject

	// The content of new objects comes first, because the hub sends an object when a record names it.
	content, changes protocol.Writer

	// The RecordMemory that changes ends with. It has one block of one object.
	openObject, openBlock uint64
	open                  storedform.Changes

	changedMaps map[uint64]*changedMap
	mapOrder    []*changedMap
}

type newObject struct {
	id    uint64
	shape string
}

// A changedMap is a map that an edit has made or changed.
type changedMap struct {
	heap.Object // as it will be
	isNew       bool
	isCleared   bool
	entries     map[string]protocol.Entry // by their IDs
}

func (d *draft) declare(shape string) uint64 {
	d.shapes = append(d.shapes, newObject{d.nextID, shape})
	d.nextID++
	return d.nextID - 1
}

// changesAt returns the list to which a change of an object belongs.
func (d *draft) changesAt(id, place uint64) *storedform.Changes {
	if id != d.openObject || place/protocol.BlockSize != d.openBlock {
		d.endRecord()
		d.openObject, d.openBlock = id, place/protocol.BlockSize
	}
	return &d.open
}

func (d *draft) endRecord() {
	if len(d.open) > 0 {
		d.changes.Record(protocol.RecordMemory, d.openObject)
		d.changes, d.open = append(d.changes, d.open.End()...), nil
	}
}

// writeNumbers changes some bytes of a memory.
func (m *memory) writeNumbers(place uint64, numbers []byte) {
	m.SetNumbers(place, numbers)
	for m.isChanged = true; m.object.ID != 0 && len(numbers) > 0; {
		n := min(uint64(len(numbers)), protocol.BlockSize-place%protocol.BlockSize)
		m.draft.changesAt(m.object.ID, place).Numbers(place, numbers[:n])
		place, numbers = place+n, numbers[n:]
	}
}

func word(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

// writeApart sets the number that overrides the one at a place, or with the zero value removes it.
func (m *memory) writeApart(place uint64, number catalogue.Wide) {
	m.SetWide(place, number)
	if m.isChanged = true; m.object.ID == 0 {
		return
	}

	var fact []byte
	if number != (catalogue.Wide{}) {
		fact = number[:]
	}
	m.draft.endRecord()
	m.draft.changes.Fact(m.object.ID, catalogue.WideKey(place), fact)
}

// writeLeaf changes a value that is a pointer of any kind, a string or an interface.
func (v value) writeLeaf(l storedform.Leaf) {
	place := v.place()
	v.SetLeaf(place, l)
	if v.isChanged = true; v.object.ID != 0 {
		v.draft.changesAt(v.object.ID, place).Leaf(place, v.kind(), l)
	}
}

// store makes an object of a memory that is complete, and returns a pointer to its first element.
func (m *memory) store(isRow bool) storedform.Pointer {
	d := m.draft
	id := d.declare(storedform.Shape{Class: storedform.OfMemory, Type: m.Element, Count: m.Elements, IsRow: isRow}.Encode())
	m.objects[id] = m

	m.Write(&d.content, protocol.RecordMemory, id, func() {})
	return storedform.ToObject(id)
}

// newMap makes an empty map, and returns a pointer to it.
func (d *draft) newMap() storedform.Pointer {
	id := d.declare(storedform.Shape{Class: storedform.OfMap}.Encode())
	d.changeMap(heap.Object{ID: id, Shape: heap.Shape{Class: protocol.Map}}).isNew = true
	return storedform.ToObject(id)
}

// changedMap returns nil unless an edit has made or changed a map. d may be nil.
func (d *draft) changedMap(id uint64) *changedMap {
	if d == nil {
		return nil
	}
	return d.changedMaps[id]
}

func (d *draft) changeMap(o heap.Object) *changedMap {
	if d.changedMaps[o.ID] == nil {
		d.changedMaps[o.ID] = &changedMap{Object: o, entries: map[string]protocol.Entry{}}
		d.mapOrder = append(d.mapOrder, d.changedMaps[o.ID])
	}
	return d.changedMaps[o.ID]
}

// visit visits the entries that the edit has assigned, and reports whether visit has taken them all.
func (c *changedMap) visit(v *heap.View, visit func(entry) bool) bool {
	for _, id := range slices.Sorted(maps.Keys(c.entries)) {
		if e := c.entries[id]; len(e.Element) > 0 && !visit(entry{e, v.Position(e)}) {
			return false
		}
	}
	return true
}

// hides reports whether the edit has assigned or deleted an entry of the heap. c may be nil.
func (c *changedMap) hides(e protocol.Entry) bool {
	return c != nil && len(c.entries[string(e.ID())].Key) > 0
}

func (c *changedMap) write(w *protocol.Writer) {
	if c.isCleared && !c.isNew {
		w.Record(protocol.RecordClear, c.ID)
	}

	var entries protocol.Writer
	for i, id := range slices.Sorted(maps.Keys(c.entries)) {
		if entries.Entry(c.entries[id]); len(entries) >= longRecord || i == len(c.entries)-1 {
			w.Record(protocol.RecordEntries, c.ID)
			w.Bytes(c.MapType)
			w.Bytes(entries)
			entries = entries[:0]
		}
	}
}

// changesState reports whether the edit has changed something that the state has.
func (d *draft) changesState() bool {
	return len(d.changes)+len(d.open) > 0 || slices.ContainsFunc(d.mapOrder, func(m *changedMap) bool { return !m.isNew })
}

// records returns the commit, which is empty if nothing that the state has is changed.
func (d *draft) records() []byte {
	d.endRecord()
	for _, m := range d.mapOrder {
		if m.isNew {
			m.write(&d.content)
		} else {
			m.write(&d.changes)
		}
	}
	if len(d.changes) == 0 {
		return nil
	}

	var all protocol.Writer
	var declarations protocol.Declarations
	for _, o := range d.shapes {
		declarations.Write(&all, o.id, o.shape)
	}
	return slices.Concat(all, d.content, d.changes)
}

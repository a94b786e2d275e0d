package stateview

// This file changes arrays, slices, lists and the buffers of channels.
//
// A slice that gets other elements gets another array. Other slices may share the old one, and a goroutine may be
// ranging over it without a lock.

import (
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// index returns the number in a step that has led into a sequence.
func (s step) index() uint64 {
	i, _ := strconv.ParseUint(s.text, 10, 64)
	return i
}

// newRow returns the first of some zero values that lie in one new memory.
func (e *editor) newRow(t *storedform.Type, length uint64) value {
	m := e.newMemory(t, t.Count*length)
	m.isFresh = true
	return value{m, t.Start()}
}

func (e *editor) requireArray(v value, l *literal) {
	if !l.isArray() {
		e.refuse(status.BadRequest, "is a %s: write an array", v.Type.Name)
	}
}

func (e *editor) setElements(s sequence, l *literal) {
	for i, element := range l.elements {
		e.setWithin(e.at.index(strconv.Itoa(i)), s.at(uint64(i)), element)
	}
}

func (e *editor) setArray(v value, l *literal) {
	s, _ := v.sequence()
	if s.bytes != nil && !l.isArray() {
		text := e.parseText(v, l)
		if uint64(len(text)) != s.length {
			e.refuse(status.BadRequest, "has %d bytes, and the value has %d", s.length, len(text))
		}
		if !v.hasText(text) {
			e.differ()
			e.checkWritable(v)
			v.writeNumbers(v.place(), text)
		}
		return
	}

	if e.requireArray(v, l); uint64(len(l.elements)) != s.length {
		e.refuse(status.BadRequest, "has %d elements, and the value has %d", s.length, len(l.elements))
	}
	e.setElements(s, l)
}

func (e *editor) setSlice(v value, l *literal) {
	if v.Type.Elem == "uint8" && !l.isArray() {
		e.setBytes(v, e.parseText(v, l))
		return
	}
	e.requireArray(v, l)

	old, isStored := v.sequence()
	length := uint64(len(l.elements))
	hasLocks := old.length > 0 && old.at(0).hasLock()
	switch isAsLong := isStored && old.length == length; {
	case isAsLong && (e.mode != asChange || hasLocks):
		e.setElements(old, l)
		return
	case isAsLong && e.matches(v, l, asWhole):
		return
	}

	if e.differ(); hasLocks {
		e.refuseToMove(old.at(0))
	}
	if length == 0 {
		e.putSlice(v, storedform.ToNothing(), 0, 0)
		return
	}

	// After a widening, the array may have wider numbers than the field's stored type says.
	t := e.knownType(v.Type.Elem)
	if old.length > 0 {
		t = old.at(0).Type
	}
	first := e.newRow(t, length)
	e.fillRow(first.row(length), old, l)
	e.putSlice(v, e.pointTo(first, true), length, length)
}

// fillRow gives a new array its elements. Where the JSON is just what Show prints for an old one, that moves over, so
// that a filtered queue has the same orders as before.
func (e *editor) fillRow(row, old sequence, l *literal) {
	if element := row.at(0).Type.Element; element.Kind.IsNumber() || element.Kind == catalogue.String {
		old.length = 0
	}

	isTaken, next := map[uint64]bool{}, uint64(0)
elements:
	for i, element := range l.elements {
		// Most elements keep their order, so the search begins behind the latest match.
		for tried := range old.length {
			if j := (next + tried) % old.length; !isTaken[j] && e.matches(old.at(j), element, asProof) {
				e.copyValue(row.at(uint64(i)), old.at(j))
				isTaken[j], next = true, j+1
				continue elements
			}
		}
		e.setWithin(e.at.index(strconv.Itoa(i)), row.at(uint64(i)), element)
	}
}

func (e *editor) refuseToMove(element value) {
	e.refuse(status.BadRequest, "would move values of the type %s, which has a lock that goroutines may be waiting for; set the fields of an element instead", element.Type.Name)
}

func (e *editor) deleteElement(v value, i uint64) {
	old, _ := v.sequence()
	first, length := old.at(0), old.length-1

	// The capacity of the result ends with its length, or an append would overwrite an element of another slice.
	switch {
	case length == 0 || first.isEmpty():
		e.putSlice(v, storedform.ToNothing(), length, length)
	case i == length:
		e.putSlice(v, v.leaf().Pointer, length, length)
	case i == 0:
		_, capacity := v.Bounds(v.Spot)
		e.putSlice(v, old.at(1).address(), length, capacity-1)
	case first.hasLock():
		e.refuseToMove(first)
	default:
		start := e.newRow(first.Type, length)
		e.copyElements(start.row(length), 0, old, 0, i)
		e.copyElements(start.row(length), i, old, i+1, old.length)
		e.putSlice(v, start.store(true), length, length)
	}
}

// address returns a pointer to a value in an object.
func (v value) address() storedform.Pointer {
	index, skew := v.Index, v.Skew
	if v.Node.Size > 0 {
		index, skew = index+skew/v.Node.Size, skew%v.Node.Size
	}
	return storedform.Pointer{To: protocol.ToObject, Target: v.object.ID, Address: v.Node.Address(v.Elements, index, skew)}
}

// keepList accepts only the elements that a list has, and changes them in place.
func (e *editor) keepList(list value, l *literal) {
	if e.requireArray(list, l); uint64(len(l.elements)) != list.field("len").unsigned() {
		e.differ()
		e.refuse(status.BadRequest, "is a list, and only a copy can add an element; set or delete those that it has one by one")
	}

	element := list.field("root")
	for _, wanted := range l.elements {
		if element = list.elementAfter(element); e.mode != asChange {
			e.setWithin(e.at.index(handleOf(element.object.ID)), element, wanted)
		} else if !e.matches(element, wanted, asGuard) {
			e.refuse(status.BadRequest, "is a list, whose elements must be set one by one")
		}
	}
}

// unlink does what Remove of a list.List does.
func (e *editor) unlink(list, element value) {
	next, previous := element.field("next"), element.field("prev")
	e.putLeaf(previous.elem().field("next"), next.leaf())
	e.putLeaf(next.elem().field("prev"), previous.leaf())
	for _, name := range []string{"next", "prev", "list"} {
		e.putLeaf(element.field(name), storedform.Leaf{})
	}
	e.putWord(list.field("len"), list.field("len").unsigned()-1)
}

// replaceBuffered gives a channel another value at an index, or with nil deletes that.
func (e *editor) replaceBuffered(channel value, i uint64, replacement []byte) {
	o, _ := channel.asObject()
	if e.heap.IsHeld(o) {
		e.refuse(status.Conflict, "is in the buffer of a channel, whose values are with the copies while any runs; stop all copies first. "+
			"What such a value points to can be changed at any time")
	}

	before := storedform.BufferOf(o)
	taken, length := before.Taken, before.Length
	buffer, _ := channel.sequence()

	// A value never changes under its number. So all leave the channel, and those that stay come again.
	var values [][]byte
	hasValues := !buffer.at(0).isEmpty()
	if replacement == nil && (i == 0 || !hasValues) {
		taken, length = taken+1, length-1
	} else {
		for j := range length {
			e.spend()
			values = append(values, e.heap.Buffered(o, j))
		}
		if values[i] = replacement; replacement == nil {
			values = slices.Delete(values, int(i), int(i)+1)
		}
		taken, length = taken+length, uint64(len(values))
	}

	e.draft.endRecord()
	w := &e.draft.changes
	for j, more := 0, hasValues; more; more = j < len(values) {
		var record protocol.Writer
		for ; j < len(values) && len(record) < longRecord; j++ {
			record.Uint(taken + uint64(j))
			record.Bytes(values[j])
		}
		w.Record(protocol.RecordValues, o.ID)
		w.Uint(taken)
		w.Bytes(record)
	}

	storedform.Buffer{IsClosed: before.IsClosed, Taken: taken, Length: length}.Write(w, o.ID)
}

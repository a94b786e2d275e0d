package statedump

// This file derives the identity of a key from its stored form. An export compares the result with what copies have
// stored, so an import never makes an entry that they could not find.

import (
	"math"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// An identifier makes the identity of one key.
type identifier struct {
	storedform.Identity
	types *types

	// open returns the memory that has the value of an interface or the bytes of a string, and its shape.
	open func(id uint64) (*memory, shape)

	nextUnequal func() uint64 // returns an ID that no other key has

	hasNaN       bool
	namesObjects bool
	isIncomplete bool // a part of the key is in a variable of each copy
}

func (id *identifier) add(m *memory, s spot) {
	switch kind := s.typ.Kind; {
	case kind == catalogue.Array:
		for i := range s.typ.Size {
			id.add(m, s.first().after(i))
		}
	case kind == catalogue.Struct, kind == catalogue.Lock:
		for _, f := range s.fields {
			id.add(m, s.member(f))
		}
	case kind == catalogue.Float:
		id.addFloat(m, m.placeOf(s), s.Size)
	case kind == catalogue.Complex:
		id.addFloat(m, m.placeOf(s), s.Size/2)
		id.addFloat(m, m.placeOf(s)+s.Size/2, s.Size/2)
	case kind.IsNumber():
		id.Integer(m.appendNumbers(nil, m.placeOf(s), s.Size))
	case kind == catalogue.String:
		id.addText(m.leafAt(s))
	case kind == catalogue.Interface:
		id.addInterface(m.leafAt(s))
	case kind == catalogue.Pointer, kind == catalogue.Chan, kind == catalogue.Weak:
		id.addPointer(m.leafAt(s).Pointer)
	default:
		fail("a %.200s cannot be a key, or a part of one", s.typ.Name)
	}
}

func floatOf(bits, size uint64) float64 {
	if size == 4 {
		return float64(math.Float32frombits(uint32(bits)))
	}
	return math.Float64frombits(bits)
}

func (id *identifier) addFloat(m *memory, place, size uint64) {
	f := floatOf(m.numberAt(place, size), size)
	if !math.IsNaN(f) {
		id.Float(f)
		return
	}

	id.hasNaN = true
	w := (*protocol.Writer)(&id.Identity)
	w.Bool(false)
	w.Object(id.nextUnequal())
}

func (id *identifier) addPointer(p storedform.Pointer) {
	id.namesObjects = id.namesObjects || p.To == protocol.ToObject
	id.Pointer(p)
}

func (id *identifier) addText(l leaf) {
	switch {
	case l.number == uint64(len(l.text)):
		id.Text(l.text)
	case l.To == protocol.ToObject:
		m, s := id.open(l.Target)
		id.Text(m.appendText(nil, s, l))
	default:
		id.isIncomplete = true
	}
}

// appendText appends the bytes of a string that lies in the memory, which has a shape.
func (m *memory) appendText(b []byte, s shape, l leaf) []byte {
	n, value, within := s.typ.layout().AtAddress(s.count, l.Address)
	return m.appendNumbers(b, n.Place(s.count, value)+within, min(l.number, uint64(bytesOf(s.typ, s.count))))
}

func (id *identifier) addInterface(l leaf) {
	if id.Interface(l.number); l.number == 0 {
		return
	}

	switch t := id.types.numbered(l.number); {
	case t.isSizeless:
	case t.isPointerShaped:
		if word := t.wordInInterface(); word != nil && (word.Kind == catalogue.Map || word.Kind == catalogue.Func) {
			fail("a %.200s cannot be a key, or a part of one", t.Name)
		}
		id.addPointer(l.Pointer)
	case l.To == protocol.ToObject:
		m, s := id.open(l.Target)
		if s.typ != t.element {
			id.isIncomplete = true
			return
		}
		id.add(m, t.start())
	default:
		id.isIncomplete = true
	}
}

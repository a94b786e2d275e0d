package storedform

// This file derives the bytes by which the hub tells the keys of a map apart. They must be those that a copy derives, or
// the map gets a second entry for an equal key. It follows map_keys.go of package copies.

import (
	"math"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// zeroRun is the size of the blocks of zeroes that a copy leaves out of a key.
const zeroRun = 512

// A Key says under which bytes a map has a key, and what may keep those from being a copy's.
type Key struct {
	// Own is the Key of an entry that needs no Identity: a short string, an integer or a bool, or an array of the last two.
	Own []byte

	// Identity is that of any other entry. It has the parts of the key in their stored order.
	Identity protocol.Writer

	HasNaN         bool  // so the key equals no other
	NamesObjects   bool  // the identity has their IDs
	IsIncomplete   bool  // it lacks a string or the value of an interface, which Follow has not found
	HasOwnField    bool  // it lacks a field that each copy has for itself
	HasFormerField bool  // the catalogue has a field that was gone when copies first used its struct as a key
	Incomparable   *Type // of a part that Go cannot compare
}

// An Identifier derives the identities of keys.
type Identifier struct {
	// Follow returns the memory that has the value of an interface, of the type t, or for nil the bytes of a string. It
	// returns nil if it has none.
	Follow func(p Pointer, t *Type) *Memory

	Visit       func(*Memory, Spot) // gets each part of a key before the parts within it; may be nil
	NextUnequal func() uint64       // returns an ID for a NaN, which no other key has; nil if the key is not to be stored

	key Key
}

// ShortStringKey returns Key.Own for a string that is shorter than LongString.
func ShortStringKey(text []byte) []byte {
	var c Changes
	c.Leaf(0, catalogue.String, TextLeaf(text))
	return c.End()
}

// ScalarID returns the ID of the entry whose key is a string, an integer or a bool of the type t, with some stored bytes.
// The type of the map's keys is t too, or an interface.
func ScalarID(keys, t *Type, stored []byte) []byte {
	var value, holder Memory
	if value.Reset(t, 1); t.Kind == catalogue.String {
		value.SetLeaf(0, TextLeaf(stored))
	} else {
		value.SetNumbers(0, stored)
	}

	key := &value
	if keys.Kind == catalogue.Interface {
		holder.Reset(keys, 1)
		holder.SetLeaf(0, Leaf{Number: t.Number})
		key = &holder
	}
	k := Identifier{Follow: func(Pointer, *Type) *Memory { return &value }}.Identify(key, keys)
	return append(k.Own, k.Identity...) // only one of them is set
}

// Identify takes a memory that has one key of a type.
func (id Identifier) Identify(m *Memory, t *Type) Key {
	if t.Element.IsIntegerOrBool() {
		var c Changes
		c.runs(0, m.AppendNumbers(nil, 0, t.Count*t.Element.Size), 0, zeroRun)
		return Key{Own: c.End()}
	}
	if t.Kind == catalogue.String {
		if l := m.Leaf(t.Start()); l.Number < LongString {
			if text, isStored := id.textOf(l); isStored {
				return Key{Own: ShortStringKey(text)}
			}
		}
	}

	id.key.Identity = protocol.Writer{0} // it must not be empty
	id.add(m, t.Start())
	return id.key
}

func (id *Identifier) visit(m *Memory, s Spot) {
	if id.Visit != nil {
		id.Visit(m, s)
	}
}

func (id *Identifier) add(m *Memory, s Spot) {
	id.visit(m, s)
	switch kind := s.Type.Kind; {
	case kind == catalogue.Array:
		for i := range s.Type.Size {
			id.add(m, s.First().After(i))
		}
	case kind == catalogue.Struct, kind == catalogue.Lock:
		id.addFields(m, s)
	case kind == catalogue.Float:
		id.addFloat(m.Number(s).Float())
	case kind == catalogue.Complex:
		c := m.Number(s).Complex()
		id.addFloat(real(c))
		id.addFloat(imag(c))
	case kind.IsNumber():
		id.key.Identity = m.AppendNumbers(id.key.Identity, m.Place(s), s.Type.Size)
	case kind == catalogue.String:
		id.addText(m.Leaf(s))
	case kind == catalogue.Interface:
		id.addInterface(s.Type.types, m.Leaf(s))
	case kind == catalogue.Pointer, kind == catalogue.Chan, kind == catalogue.Weak:
		id.addPointer(m.Leaf(s).Pointer)
	default:
		id.key.Incomparable = s.Type
	}
}

// addFields takes the fields that copies compare. The catalogue also keeps those that a build has dropped. So only the
// fact KeyType, such as "{id name}", tells which fields the builds with such keys have.
func (id *Identifier) addFields(m *Memory, s Spot) {
	listed, hasFact := strings.CutPrefix(s.Type.types.Fact(catalogue.KeyType, s.Type.Name), "{")
	compared := strings.Fields(strings.TrimSuffix(listed, "}"))

	for _, field := range s.Node.Fields {
		switch {
		case hasFact && !slices.Contains(compared, field.Name):
			id.key.HasFormerField = id.key.HasFormerField || hasBytes(field)
		case field.Type != nil:
			id.add(m, s.Member(field))
		case !s.Type.Shares(field.Name): // or a build has begun to share it
			id.key.HasOwnField = true
		}
	}
}

func (id *Identifier) addFloat(f float64) {
	w := &id.key.Identity
	w.Bool(!math.IsNaN(f))
	switch {
	case f == 0: // of either sign
		w.Uint(0)
	case !math.IsNaN(f):
		w.Uint(math.Float64bits(f))
	case id.NextUnequal != nil:
		w.Object(id.NextUnequal())
	}
	id.key.HasNaN = id.key.HasNaN || math.IsNaN(f)
}

func (id *Identifier) addPointer(p Pointer) {
	id.key.NamesObjects = id.key.NamesObjects || p.To == protocol.ToObject
	p.write(&id.key.Identity)
}

func (id *Identifier) textOf(l Leaf) (text []byte, isStored bool) {
	if l.HasText() {
		return l.Text, true
	}
	if m := id.Follow(l.Pointer, nil); m != nil {
		return m.AppendText(nil, l), true
	}
	return nil, false
}

func (id *Identifier) addText(l Leaf) {
	if text, isStored := id.textOf(l); isStored {
		id.key.Identity.Bytes(text)
	} else {
		id.key.IsIncomplete = true
	}
}

func (id *Identifier) addInterface(types *Types, l Leaf) {
	if id.key.Identity.Uint(l.Number); l.Number == 0 {
		return
	}
	t := types.Numbered(l.Number)
	if t == nil {
		id.key.IsIncomplete = true
		return
	}

	if t.IsSizeless || t.IsPointerShaped {
		id.addWithoutObject(t, l.Pointer)
	} else if m := id.Follow(l.Pointer, t); m != nil {
		held, _ := m.At(l.Address)
		held.Type = t
		id.add(m, held)
	} else {
		id.key.IsIncomplete = true
	}
}

// addWithoutObject adds the value of an interface whose pointer leads to no object with that value.
func (id *Identifier) addWithoutObject(t *Type, p Pointer) {
	var held Memory
	held.Reset(t, t.Count)
	switch {
	case t.IsSizeless:
		id.visit(&held, t.Element.Start())
	case t.WordInInterface() == nil:
		// A copy stores nil for the field that it has for itself, and so all other copies see that.
		id.visit(&held, t.Element.Start())
		id.addPointer(p)
	default:
		held.SetLeaf(0, Leaf{Pointer: p})
		id.add(&held, t.Start())
	}
}

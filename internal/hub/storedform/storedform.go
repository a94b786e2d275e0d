// Package storedform writes the stored form of package catalogue as a copy would, for the tools that change a state
// without any build of its server.
//
//	bits, err := storedform.ParseNumber(t, []byte("7"))
//	var changes storedform.Changes
//	changes.Numbers(node.Place(1, 0), bits)
//	element := changes.End()
//
// # Files
//
//   - storedform.go: changes and shapes
//   - keys.go: the keys of maps
//   - scalars.go: numbers, texts and times, as `distgear state show` spells them
package storedform

import (
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// LongString is the length from which a copy makes the bytes of a string an object, and gives a key an identity.
const LongString = 1024

// A Pointer is a stored pointer. The zero value is nil.
type Pointer struct {
	To              byte
	Target, Address uint64 // the target is an object, or a number of the catalogue
}

// ToNothing returns the pointer to all values without size, and of all slices without capacity that are not nil.
func ToNothing() Pointer { return Pointer{To: protocol.ToImage, Address: 1} }

func (p Pointer) write(w *protocol.Writer) {
	switch w.Byte(p.To); p.To {
	case protocol.ToObject:
		w.Object(p.Target)
	case protocol.ToOwn, protocol.ToType:
		w.Uint(p.Target)
	}
	w.Uint(p.Address)
}

// Changes is a list of changes without its end.
type Changes protocol.Writer

func (c *Changes) begin(code byte, place uint64) *protocol.Writer {
	w := (*protocol.Writer)(c)
	w.Byte(code)
	w.Uint(place)
	return w
}

// Numbers sets some bytes, of which there must be at least one.
func (c *Changes) Numbers(place uint64, numbers []byte) {
	c.begin(protocol.ChangeBytes, place).Bytes(numbers)
}

// Text sets a string by value.
func (c *Changes) Text(place uint64, text []byte) { c.begin(protocol.ChangeText, place).Bytes(text) }

// Pointer sets a pointer, a map, a channel, a function, or the first word of a slice.
func (c *Changes) Pointer(place uint64, p Pointer) { p.write(c.begin(protocol.ChangePointer, place)) }

// Pair sets a string to a pointer and a length, or an interface to a pointer and the number of a type.
func (c *Changes) Pair(place uint64, p Pointer, number uint64) {
	w := c.begin(protocol.ChangeString, place)
	p.write(w)
	w.Uint(number)
}

// Tickets sets the word of a condition, and wakes the goroutines whose tickets it calls.
func (c *Changes) Tickets(place, word uint64) { c.begin(protocol.ChangeTickets, place).Uint(word) }

// End returns the whole list.
func (c Changes) End() []byte { return append(c, protocol.ChangeEnd) }

// IsPlain reports whether the memory of a type that is no array has only numbers, at the offsets that Go gives them.
func IsPlain(t *catalogue.Type) bool { return catalogue.Bool <= t.Kind && t.Kind <= catalogue.Complex }

// MemoryShape returns the shape of an object with some elements. isRow is set for a slice or an array.
func MemoryShape(f *catalogue.Form, elements uint64, isRow bool) string {
	w := protocol.Writer{byte(protocol.Growing)}
	if IsPlain(f.Top.Type) {
		w[0] = byte(protocol.Array)
	}

	w.Uint(f.Size() * elements)
	w.Uint(f.Top.Type.Number)
	w.Uint(elements)
	w.Bool(isRow)
	return string(w)
}

// MapShape is the shape of every map.
const MapShape = string(rune(protocol.Map)) + "\x00"

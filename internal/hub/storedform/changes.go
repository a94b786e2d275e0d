package storedform

// This file reads and writes single changes.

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

// ToObject returns the pointer to the first element of an object, or to a map or a channel.
func ToObject(id uint64) Pointer { return Pointer{To: protocol.ToObject, Target: id} }

// ToNothing returns the pointer to all values without size, and of all slices without capacity that are not nil.
func ToNothing() Pointer { return Pointer{To: protocol.ToImage, Address: 1} }

// IsNil reports whether the pointer is nil.
func (p Pointer) IsNil() bool { return p == Pointer{} }

func (p Pointer) write(w *protocol.Writer) {
	switch w.Byte(p.To); p.To {
	case protocol.ToObject:
		w.Object(p.Target)
	case protocol.ToOwn, protocol.ToType:
		w.Uint(p.Target)
	}
	w.Uint(p.Address)
}

// A Leaf is a pointer of any kind, a string or an interface. The zero value is nil, or empty.
type Leaf struct {
	Pointer
	Number uint64 // the length of a string, or the type in an interface
	Text   []byte // of a string that is stored by value
}

// HasText reports whether a string is stored by value. The empty string always is.
func (l Leaf) HasText() bool { return l.Number == uint64(len(l.Text)) }

// TextLeaf returns a string that is stored by value.
func TextLeaf(text []byte) Leaf { return Leaf{Text: text, Number: uint64(len(text))} }

func (l Leaf) isZero() bool { return l.IsNil() && l.Number == 0 }

// ReadLeaf reads the change at the start of a list, which must set a leaf. The Text is a part of the list.
// protocol.Reader.Change keeps only the object that a leaf names.
func ReadLeaf(changes []byte) (l Leaf) {
	r := protocol.Reader{Rest: changes}
	code, _ := r.Byte(), r.Uint()
	if code == protocol.ChangeText {
		return TextLeaf(r.Bytes())
	}

	switch l.To = r.Byte(); l.To {
	case protocol.ToObject:
		l.Target = r.Object()
	case protocol.ToOwn, protocol.ToType:
		l.Target = r.Uint()
	}
	if l.Address = r.Uint(); code == protocol.ChangeString {
		l.Number = r.Uint()
	}
	return l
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

// Leaf sets a leaf of a kind.
func (c *Changes) Leaf(place uint64, kind catalogue.Kind, l Leaf) {
	switch {
	case kind == catalogue.String && l.IsNil():
		c.begin(protocol.ChangeText, place).Bytes(l.Text)
	case kind == catalogue.String || kind == catalogue.Interface:
		w := c.begin(protocol.ChangeString, place)
		l.write(w)
		w.Uint(l.Number)
	default:
		l.write(c.begin(protocol.ChangePointer, place))
	}
}

// Tickets sets the word of a condition, and wakes the goroutines whose tickets it calls.
func (c *Changes) Tickets(place, word uint64) { c.begin(protocol.ChangeTickets, place).Uint(word) }

// End returns the whole list.
func (c Changes) End() []byte { return append(c, protocol.ChangeEnd) }

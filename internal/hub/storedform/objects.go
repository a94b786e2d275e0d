package storedform

// This file reads and writes what the hub keeps about an object beside its content.

import (
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Class says what an object is.
type Class byte

// The classes.
const (
	NoClass Class = iota
	OfMemory
	OfMap
	OfChannel
	OfTimer  // the channel of a timer in a copy
	OfAnchor // something else that only its maker can use
)

// A Shape is the declaration of an object. Equal ones are ==.
type Shape struct {
	Class  Class
	IsRow  bool   // the memory is a slice or an array
	Type   *Type  // of the elements of memory, of the values of a channel, or of a map that has had an entry
	Count  uint64 // of those elements, or the capacity
	Anchor string
}

// ShapeOf reads the shape of a stored object. The Type is nil if the catalogue lacks it.
func (ts *Types) ShapeOf(o heap.Object) Shape {
	r := protocol.Reader{Rest: []byte(o.Rest)}
	switch o.Class {
	case protocol.Map:
		return Shape{Class: OfMap, Type: ts.Numbered((&protocol.Reader{Rest: o.MapType}).Uint())}
	case protocol.Channel:
		return Shape{Class: OfChannel, Type: ts.Numbered(r.Uint()), Count: r.Uint()}
	case protocol.Immovable:
		if r.Bool() {
			return Shape{Class: OfTimer, Type: ts.Numbered(r.Uint()), Count: r.Uint()}
		}
		return Shape{Class: OfAnchor, Anchor: r.Text()}
	default:
		s := Shape{Class: OfMemory, Type: ts.Numbered(r.Uint()), Count: r.Uint(), IsRow: r.Bool()}
		if s.Type != nil {
			s.Type = s.Type.Element
		}
		return s
	}
}

// Encode returns the declaration of an object. A map gets its type with its entries.
func (s Shape) Encode() string {
	w := protocol.Writer{byte(protocol.Immovable), 0}
	switch s.Class {
	case OfMemory:
		return s.encodeMemory()
	case OfMap:
		w[0] = byte(protocol.Map)
		return string(w)
	case OfAnchor:
		w.Bool(false)
		w.Text(s.Anchor)
		return string(w)
	case OfTimer:
		w.Bool(true)
	default:
		w[0] = byte(protocol.Channel)
	}
	w.Uint(s.Type.Number)
	w.Uint(s.Count)
	return string(w)
}

func (s Shape) encodeMemory() string {
	w := protocol.Writer{byte(protocol.Growing)}
	if IsPlain(s.Type.Kind) {
		w[0] = byte(protocol.Array)
	}

	w.Uint(s.Type.Form().Size() * s.Count)
	w.Uint(s.Type.Number)
	w.Uint(s.Count)
	w.Bool(s.IsRow)
	return string(w)
}

// A Buffer is the fact 0 of a channel. Only that has the length if the values have no size.
type Buffer struct {
	IsClosed bool
	Taken    uint64 // the values that have left it
	Length   uint64
}

// BufferOf reads the fact of a channel.
func BufferOf(channel heap.Object) Buffer {
	r := protocol.Reader{Rest: channel.Fact(0)}
	return Buffer{r.Bool(), r.Uint(), r.Uint()}
}

// Write appends the record that sets the fact of a channel.
func (b Buffer) Write(records *protocol.Writer, channel uint64) {
	var fact protocol.Writer
	fact.Bool(b.IsClosed)
	fact.Uint(b.Taken)
	fact.Uint(b.Length)
	records.Fact(channel, 0, fact)
}

package heaptest

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Copy is a process's copy of an object.
type Copy struct {
	Numbers  []byte
	Pointers map[uint64]uint64 // by offset; in a channel by the number of the value
	Entries  map[string]string
	Facts    map[uint64]string

	// Of a lazy map: its length, and the last answer.
	Length, Cursor uint64
	Found          []byte

	grows bool
}

// Copies has what a process knows. The zero value knows nothing.
type Copies struct {
	Objects map[uint64]*Copy
	Named   []uint64 // by the notes so far

	// Answers has the kinds of the records RecordSurvey, RecordDropEnd and RecordFreeEnd so far. Flag is the
	// Bool of the last, and Gone has the objects that they have removed.
	Answers []byte
	Flag    bool
	Gone    []uint64

	Leaving map[byte][]uint64 // by the kind of the record that will remove them

	err error
}

// Apply applies the Body of an Update, or of the process's own Changes. It fails if that names an object
// which the process lacks, or declares one that it has.
func (c *Copies) Apply(body []byte) error {
	if c.Objects == nil {
		c.Objects, c.Leaving = map[uint64]*Copy{}, map[byte][]uint64{}
	}

	var declarations protocol.Declarations
	var sizes [protocol.ShapeSlots]uint64
	var classes [protocol.ShapeSlots]protocol.Class
	r := &protocol.Reader{Rest: body}
	for r.Uint(); len(r.Rest) > 0 && c.err == nil; {
		kind := r.Byte()
		if kind > protocol.RecordNext {
			c.applyRecord(kind, r)
			continue
		}

		id, slot, shape := declarations.Read(r, kind)
		if shape != nil {
			sizes[slot], _ = binary.Uvarint(shape[1:])
			classes[slot] = protocol.Class(shape[0])
		}
		if c.Objects[id] != nil {
			c.err = fmt.Errorf("the object %#x is declared twice", id)
		}
		c.Objects[id] = newCopy(sizes[slot])
		c.Objects[id].grows = classes[slot] == protocol.Growing
	}

	if r.Failed {
		return fmt.Errorf("the records %.100x are malformed", body)
	}
	return c.err
}

func newCopy(size uint64) *Copy {
	return &Copy{Numbers: make([]byte, size), Pointers: map[uint64]uint64{}, Entries: map[string]string{}, Facts: map[uint64]string{}}
}

func (c *Copies) need(id uint64) *Copy {
	if c.Objects[id] == nil {
		c.err = fmt.Errorf("the object %#x is named, and not held", id)
		return newCopy(0)
	}
	return c.Objects[id]
}

func (c *Copies) applyRecord(kind byte, r *protocol.Reader) {
	switch kind {
	case protocol.RecordContent, protocol.RecordMemory:
		o := c.need(r.Object())
		for change := new(protocol.Change); c.err == nil && r.Change(change); {
			c.applyChange(o, change)
		}
	case protocol.RecordEntries:
		o, _ := c.need(r.Object()), r.Bytes()
		for entries := (protocol.Reader{Rest: r.Bytes()}); len(entries.Rest) > 0; {
			e := entries.Entry()
			c.target(e.Key)
			c.target(e.Element)
			set(o.Entries, cmp.Or(string(e.Identity), string(e.Key)), string(e.Element))
		}
	case protocol.RecordStale:
		o, _ := c.need(r.Object()), r.Bytes()
		o.Length, _ = r.Uint(), r.Bytes()
	case protocol.RecordAnswer:
		o := c.need(r.Object())
		o.Cursor, o.Found = r.Uint(), []byte(r.Text())
	case protocol.RecordClear:
		clear(c.need(r.Object()).Entries)
	case protocol.RecordValues:
		o, _ := c.need(r.Object()), r.Uint()
		for values := (protocol.Reader{Rest: r.Bytes()}); len(values.Rest) > 0; {
			set(o.Pointers, values.Uint(), c.target(values.Bytes()))
		}
	case protocol.RecordFact:
		set(c.need(r.Object()).Facts, r.Uint(), r.Text())
	case protocol.RecordNote:
		for names := (protocol.Reader{Rest: r.Note().Names}); len(names.Rest) > 0; {
			c.Named = append(c.Named, names.Object())
			c.need(c.Named[len(c.Named)-1])
		}
	case protocol.RecordSurvey:
		c.Answers = append(c.Answers, kind)
	case protocol.RecordDropped, protocol.RecordFreed:
		c.Leaving[kind+1] = append(c.Leaving[kind+1], r.Object())
	case protocol.RecordDropEnd, protocol.RecordFreeEnd:
		c.Answers, c.Flag, c.Gone = append(c.Answers, kind), r.Bool(), append(c.Gone, c.Leaving[kind]...)
		for _, id := range c.Leaving[kind] {
			c.need(id)
			delete(c.Objects, id)
		}
		delete(c.Leaving, kind)
	default:
		r.Rest, r.Failed = nil, true
	}
}

func set[K, V comparable](m map[K]V, key K, value V) {
	if m[key] = value; value == *new(V) {
		delete(m, key)
	}
}

// target returns the object that a list of changes names first, or 0.
func (c *Copies) target(changes []byte) uint64 {
	var change protocol.Change
	if r := (protocol.Reader{Rest: changes}); !r.Change(&change) || !change.IsLeaf() || change.Number == 0 {
		return 0
	}
	c.need(change.Number)
	return change.Number
}

func (c *Copies) applyChange(o *Copy, change *protocol.Change) {
	if end := int(change.Offset) + max(len(change.Bytes), 8); o.grows && end > len(o.Numbers) {
		o.Numbers = append(o.Numbers, make([]byte, end-len(o.Numbers))...)
	}

	switch at, order := o.Numbers[change.Offset:], binary.LittleEndian; change.Code {
	case protocol.ChangeBytes:
		copy(at, change.Bytes)
	case protocol.ChangeMasked:
		for i, b := range change.Bytes {
			if change.Mask[i/8]>>(i%8)&1 != 0 {
				at[i] = b
			}
		}
	case protocol.ChangeTickets:
		order.PutUint64(at, change.Number)
	case protocol.ChangeCounter, protocol.ChangeAdd32:
		order.PutUint32(at, order.Uint32(at)+uint32(change.Number))
	case protocol.ChangeAdd64:
		order.PutUint64(at, order.Uint64(at)+change.Number)
	default:
		if set(o.Pointers, change.Offset, change.Number); change.Number != 0 {
			c.need(change.Number)
		}
	}
}

package stateview

// This file decodes lists of changes into numbers and leaves, by their places.

import (
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const wordSize = 8

// A memory is an object, whose blocks are decoded when they are first used, or a value in a map or channel.
type memory struct {
	*reader
	object   heap.Object // with the ID 0 for a value
	form     *catalogue.Form
	elements uint64
	blocks   map[uint64]*block

	// These are for an edit: see draft.go.
	isFresh, isChanged bool                      // a fresh memory has had nothing of the state
	changedApart       map[uint64]catalogue.Wide // these replace the facts of an object
}

type block struct {
	numbers []byte // the rest is zero
	leaves  []leaf
}

// A leaf is a pointer, a string or an interface. The zero value is nil, or empty.
type leaf struct {
	place uint64
	pointer
	number uint64 // the length of a string, or the type in an interface
	text   []byte // of a string that is stored by value
}

type pointer struct {
	to              byte
	target, address uint64 // the target is an object, or a number of the catalogue
}

func (p pointer) isNil() bool { return p == pointer{} }

func (r *reader) formOf(t *catalogue.Type) *catalogue.Form {
	if r.forms[t] == nil {
		r.countFields(t, nil)
		r.forms[t] = t.Form()
	}
	return r.forms[t]
}

// countFields counts the work of a form beforehand, since a few nested types can have billions of fields.
func (r *reader) countFields(t *catalogue.Type, within []*catalogue.Type) {
	if r.work += 1 + len(within); r.work > 4*mostWork {
		giveUp(status.Conflict, "a type of the state has too many fields to be shown")
	}
	if t == nil {
		return
	}
	if t, _ = t.Elements(); !slices.Contains(within, t) {
		for _, f := range t.Fields {
			r.countFields(r.catalogue.Type(f.Type), append(within, t))
		}
	}
}

// parseShape returns the type and the number in the shape of memory or of a channel. For other objects the type is nil.
func (r *reader) parseShape(s heap.Shape) (*catalogue.Type, uint64) {
	if s.Class == protocol.Map || s.Class == protocol.Immovable {
		return nil, 0
	}
	rest := protocol.Reader{Rest: []byte(s.Rest)}
	return r.catalogue.TypeAt(rest.Uint()), rest.Uint()
}

// memoryOf returns nil if the object is no memory of a known type.
func (r *reader) memoryOf(id uint64) *memory {
	if m := r.objects[id]; m != nil {
		return m
	}

	o, _ := r.heap.Find(id)
	t, elements := r.parseShape(o.Shape)
	if t == nil || elements == 0 || o.Class == protocol.Channel {
		return nil
	}
	r.objects[id] = r.newMemory(o, t, elements)
	return r.objects[id]
}

func (r *reader) newMemory(o heap.Object, t *catalogue.Type, elements uint64) *memory {
	r.work += workOfMemory
	return &memory{reader: r, object: o, form: r.formOf(t), elements: elements, blocks: map[uint64]*block{}}
}

func (m *memory) blockAt(place uint64) *block {
	number := place / protocol.BlockSize
	b := m.blocks[number]
	if b == nil {
		b = new(block)
		if m.blocks[number] = b; m.object.ID != 0 {
			m.decode(m.heap.Block(m.object, number))
		}
	}
	return b
}

// decode applies changes to memory that is still zero.
func (m *memory) decode(changes []byte) {
	m.work += len(changes) / bytesPerWork

	var c protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&c); changes = r.Rest {
		switch m.work++; c.Code {
		case protocol.ChangeBytes:
			m.write(c.Offset, c.Bytes)
		case protocol.ChangeMasked:
			for i := range c.Bytes {
				if c.Mask[i/wordSize]>>(i%wordSize)&1 != 0 {
					m.write(c.Offset+uint64(i), c.Bytes[i:i+1])
				}
			}
		case protocol.ChangeCounter, protocol.ChangeAdd32:
			m.write(c.Offset, binary.LittleEndian.AppendUint32(nil, uint32(c.Number)))
		case protocol.ChangeTickets, protocol.ChangeAdd64:
			m.write(c.Offset, binary.LittleEndian.AppendUint64(nil, c.Number))
		default:
			m.setLeaf(readLeaf(changes))
		}
	}
}

func readLeaf(change []byte) (l leaf) {
	r := protocol.Reader{Rest: change}
	code := r.Byte()
	if l.place = r.Uint(); code == protocol.ChangeText {
		l.text = r.Bytes()
		l.number = uint64(len(l.text))
		return l
	}

	switch l.to = r.Byte(); l.to {
	case protocol.ToObject:
		l.target = r.Object()
	case protocol.ToOwn, protocol.ToType:
		l.target = r.Uint()
	}
	if l.address = r.Uint(); code == protocol.ChangeString {
		l.number = r.Uint()
	}
	return l
}

func (m *memory) setLeaf(l leaf) {
	b := m.blockAt(l.place)
	b.leaves = append(b.leaves, l)
}

func (m *memory) leafAt(place uint64) leaf {
	leaves := m.blockAt(place).leaves
	for i := range leaves {
		if leaves[i].place == place {
			return leaves[i]
		}
	}
	return leaf{}
}

func (m *memory) write(place uint64, numbers []byte) {
	for len(numbers) > 0 {
		b, at := m.blockAt(place), int(place%protocol.BlockSize)
		n := min(len(numbers), protocol.BlockSize-at)
		b.numbers = append(b.numbers, make([]byte, max(at+n-len(b.numbers), 0))...)
		copy(b.numbers[at:], numbers[:n])
		place, numbers = place+uint64(n), numbers[n:]
	}
}

// readInto fills zeroes with the numbers from a place on.
func (m *memory) readInto(zeroes []byte, place uint64) {
	for len(zeroes) > 0 {
		numbers, at := m.blockAt(place).numbers, int(place%protocol.BlockSize)
		copy(zeroes, numbers[min(at, len(numbers)):])
		n := min(len(zeroes), protocol.BlockSize-at)
		place, zeroes = place+uint64(n), zeroes[n:]
	}
}

func (m *memory) numberAt(place, size uint64) uint64 {
	var word [wordSize]byte
	m.readInto(word[:size], place)
	return binary.LittleEndian.Uint64(word[:])
}

package statedump

// This file decodes lists of changes into numbers and leaves, by their places.

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A memory is an object, a key, an element or the value of a channel. It refers to no bytes of the heap, so it stays valid
// while the hub works.
type memory struct {
	elements uint64
	whole    block                     // of all but a large object
	wide     map[uint64]catalogue.Wide // by place

	// A large object is decoded block by block.
	load   func(number uint64) []byte
	blocks map[uint64]*block
}

type block struct {
	start   uint64
	changes []byte
	numbers []byte // from start on; the rest is zero
	leaves  []leaf // by place
}

// A leaf is a pointer, a string or an interface. The zero value is nil, or empty.
type leaf struct {
	place uint64
	storedform.Pointer
	number uint64 // the length of a string, or the type in an interface
	text   []byte // of a string that is stored by value
}

func (l leaf) isNil() bool { return l.Pointer == storedform.Pointer{} }

// reset makes the memory that of some elements which a list of changes has filled. It keeps its buffers.
func (m *memory) reset(t *storedType, elements uint64, changes []byte) {
	m.elements, m.wide, m.load, m.blocks = elements, nil, nil, nil
	m.decode(&m.whole, changes, elements*t.layout().Size())
}

func (m *memory) decode(b *block, changes []byte, size uint64) {
	b.changes, b.numbers, b.leaves = append(b.changes[:0], changes...), b.numbers[:0], b.leaves[:0]

	var c protocol.Change
	var word [wordSize]byte
	for r := (protocol.Reader{Rest: b.changes}); ; {
		encoded := r.Rest
		if !r.Change(&c) {
			break
		}

		switch place, isWide := catalogue.PlaceOfWide(c.Offset); {
		case isWide:
			m.setWide(place, c.Bytes)
		case c.Offset-b.start >= size:
			fail("a value is larger than its type")
		case c.IsLeaf():
			b.leaves = append(b.leaves, readLeaf(encoded))
		case c.Code == protocol.ChangeBytes:
			b.write(c.Offset, c.Bytes)
		case c.Code == protocol.ChangeCounter:
			b.write(c.Offset, binary.LittleEndian.AppendUint32(word[:0], uint32(c.Number)))
		case c.Code == protocol.ChangeTickets:
			b.write(c.Offset, binary.LittleEndian.AppendUint64(word[:0], c.Number))
		default:
			fail("a value has a change of the kind %d, which only lies between two values", c.Code)
		}
	}
	slices.SortFunc(b.leaves, func(x, y leaf) int { return cmp.Compare(x.place, y.place) })
}

func (m *memory) setWide(place uint64, number []byte) {
	if m.wide == nil {
		m.wide = map[uint64]catalogue.Wide{}
	}
	m.wide[place] = catalogue.Wide(number)
}

func (b *block) write(place uint64, numbers []byte) {
	at := int(place - b.start)
	b.numbers = append(b.numbers, make([]byte, max(at+len(numbers)-len(b.numbers), 0))...)
	copy(b.numbers[at:], numbers)
}

func readLeaf(change []byte) (l leaf) {
	r := protocol.Reader{Rest: change}
	code := r.Byte()
	if l.place = r.Uint(); code == protocol.ChangeText {
		l.text = r.Bytes()
		l.number = uint64(len(l.text))
		return l
	}

	switch l.To = r.Byte(); l.To {
	case protocol.ToObject:
		l.Target = r.Object()
	case protocol.ToOwn, protocol.ToType:
		l.Target = r.Uint()
	}
	if l.Address = r.Uint(); code == protocol.ChangeString {
		l.number = r.Uint()
	}
	return l
}

func (m *memory) blockAt(place uint64) *block {
	if m.load == nil {
		return &m.whole
	}

	number := place / protocol.BlockSize
	b := m.blocks[number]
	if b == nil {
		b = &block{start: number * protocol.BlockSize}
		m.decode(b, m.load(number), protocol.BlockSize)
		m.blocks[number] = b
	}
	return b
}

func (m *memory) placeOf(s spot) uint64 { return s.Place(m.elements, s.index) }

func (m *memory) leafAt(s spot) leaf {
	place := m.placeOf(s)
	leaves := m.blockAt(place).leaves
	if i, found := slices.BinarySearchFunc(leaves, place, func(l leaf, place uint64) int { return cmp.Compare(l.place, place) }); found {
		return leaves[i]
	}
	return leaf{}
}

// appendNumbers appends some bytes from a place on.
func (m *memory) appendNumbers(b []byte, place, size uint64) []byte {
	for size > 0 {
		from, n := m.blockAt(place), size
		if m.load != nil {
			n = min(size, protocol.BlockSize-place%protocol.BlockSize)
		}

		stored := from.numbers[min(place-from.start, uint64(len(from.numbers))):]
		stored = stored[:min(n, uint64(len(stored)))]
		b = append(append(b, stored...), make([]byte, n-uint64(len(stored)))...)
		place, size = place+n, size-n
	}
	return b
}

// numberAt returns at most eight bytes.
func (m *memory) numberAt(place, size uint64) uint64 {
	var word [wordSize]byte
	m.appendNumbers(word[:0], place, size)
	return binary.LittleEndian.Uint64(word[:])
}

// isZero reports whether a value is that of new memory.
func (m *memory) isZero(s spot) bool {
	for i := range s.typ.count {
		one := spot{s.field, s.typ.element, s.index + i}
		for _, f := range s.fields {
			if !m.isZero(one.member(f)) {
				return false
			}
		}
		if s.Size > 0 && !m.isZeroLeaf(one) {
			return false
		}
	}
	return true
}

func (m *memory) isZeroLeaf(s spot) bool {
	place := m.placeOf(s)
	if !s.typ.Kind.IsNumber() {
		l := m.leafAt(s)
		return l.isNil() && l.number == 0
	}

	_, isWide := m.wide[place]
	return !isWide && m.numberAt(place, min(s.Size, wordSize)) == 0 && m.numberAt(place+wordSize, max(s.Size, wordSize)-wordSize) == 0
}

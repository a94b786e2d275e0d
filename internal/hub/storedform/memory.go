package storedform

// This file decodes lists of changes into numbers and leaves, by their places.

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// BytesPerWork is the number of bytes whose copying counts like one change in Types.Work.
const BytesPerWork = 256

// A Memory is an object, a key, an element or the value of a channel. It refers to no bytes of the heap, so it stays valid
// while the hub works. Reset must precede its first use.
type Memory struct {
	Element  *Type
	Elements uint64

	// An object may be too large to be decoded at once. LoadBlock is then called before the first use of each block, and
	// must pass that to Decode. LoadFact returns a fact about the object. Both may be nil.
	LoadBlock func(number uint64)
	LoadFact  func(key uint64) []byte

	first  block             // most values need no other
	others map[uint64]*block // by number
	wide   map[uint64]catalogue.Wide
}

type block struct {
	isLoaded bool
	numbers  []byte       // the rest is zero
	unset    int          // bytes at the start of numbers that nothing has set
	leaves   []placedLeaf // by ascending place
	texts    []byte       // of those leaves
}

type placedLeaf struct {
	Leaf
	place uint64
}

// Reset makes the memory that of some zero elements, which are those of t. It keeps its buffers, and so overwrites the
// texts of the leaves that it has returned.
func (m *Memory) Reset(t *Type, elements uint64) {
	*m = Memory{Element: t.Element, Elements: elements, first: m.first}
	m.ForgetBlocks()
}

// ForgetBlocks frees what LoadBlock has loaded, so that a pass through a large object takes bounded memory.
func (m *Memory) ForgetBlocks() {
	m.first = block{numbers: m.first.numbers[:0], leaves: m.first.leaves[:0], texts: m.first.texts[:0]}
	clear(m.others)
}

// Decode applies a list of changes to places that are still zero. If the type has no meaning for a change, Decode leaves
// that out, applies the others, and returns a *Fault.
func (m *Memory) Decode(changes []byte) (err error) {
	types, size := m.Element.types, m.Elements*m.Element.Form().Size()
	types.Work += len(changes) / BytesPerWork

	var c protocol.Change
	var word [WordSize]byte
	for r := (protocol.Reader{Rest: changes}); r.Change(&c); changes = r.Rest {
		types.Work++
		switch place, isWide := catalogue.PlaceOfWide(c.Offset); {
		case isWide && c.Code == protocol.ChangeBytes:
			err = cmp.Or(err, m.DecodeWide(place, c.Bytes))
		case c.Offset >= size:
			err = Faultf("a value is larger than its type")
		case c.Code == protocol.ChangeMethods:
			err = Faultf("a value has a change that only the processes of one build can read")
		case c.IsLeaf():
			m.SetLeaf(c.Offset, ReadLeaf(changes))
		case c.Code == protocol.ChangeBytes:
			m.SetNumbers(c.Offset, c.Bytes)
		case c.Code == protocol.ChangeMasked:
			m.setMasked(&c)
		case c.Code == protocol.ChangeCounter, c.Code == protocol.ChangeAdd32:
			m.SetNumbers(c.Offset, binary.LittleEndian.AppendUint32(word[:0], uint32(c.Number)))
		default:
			m.SetNumbers(c.Offset, binary.LittleEndian.AppendUint64(word[:0], c.Number))
		}
	}
	return err
}

// DecodeWide takes the stored bytes of a number that does not fit its place, or returns a *Fault.
func (m *Memory) DecodeWide(place uint64, stored []byte) error {
	if len(stored) < len(catalogue.Wide{}) || stored[0] < byte(catalogue.Int) || stored[0] > byte(catalogue.Float) {
		return Faultf("a number that has outgrown its type is malformed")
	}
	m.SetWide(place, catalogue.Wide(stored))
	return nil
}

func (m *Memory) setMasked(c *protocol.Change) {
	for i := range c.Bytes {
		if c.Mask[i/WordSize]>>(i%WordSize)&1 != 0 {
			m.SetNumbers(c.Offset+uint64(i), c.Bytes[i:i+1])
		}
	}
}

func (m *Memory) blockAt(place uint64) *block {
	number, b := place/protocol.BlockSize, &m.first
	if number > 0 {
		if m.others == nil {
			m.others = map[uint64]*block{}
		}
		if b = m.others[number]; b == nil {
			b = new(block)
			m.others[number] = b
		}
	}

	if !b.isLoaded && m.LoadBlock != nil {
		b.isLoaded = true // Decode comes back here
		m.LoadBlock(number)
	}
	return b
}

// contentAt is blockAt for a reader. A large array of zeroes in a value must take no room.
func (m *Memory) contentAt(place uint64) (numbers []byte, leaves []placedLeaf) {
	if number := place / protocol.BlockSize; number > 0 && m.LoadBlock == nil && m.others[number] == nil {
		return nil, nil
	}
	b := m.blockAt(place)
	return b.numbers, b.leaves
}

func searchLeaf(leaves []placedLeaf, place uint64) (index int, isFound bool) {
	return slices.BinarySearchFunc(leaves, place, func(l placedLeaf, place uint64) int { return cmp.Compare(l.place, place) })
}

// SetLeaf replaces the leaf at a place. As in a copy, the last change of a place counts.
func (m *Memory) SetLeaf(place uint64, l Leaf) {
	b := m.blockAt(place)
	b.texts = append(b.texts, l.Text...)
	l.Text = slices.Clip(b.texts[len(b.texts)-len(l.Text):])

	if i, isFound := searchLeaf(b.leaves, place); isFound {
		b.leaves[i].Leaf = l
	} else {
		b.leaves = slices.Insert(b.leaves, i, placedLeaf{l, place})
	}
}

// SetNumbers replaces some bytes from a place on.
func (m *Memory) SetNumbers(place uint64, numbers []byte) {
	for len(numbers) > 0 {
		b, at := m.blockAt(place), int(place%protocol.BlockSize)
		n := min(len(numbers), protocol.BlockSize-at)
		if len(b.numbers) == 0 || at < b.unset {
			b.unset = at
		}
		b.numbers = append(b.numbers, make([]byte, max(at+n-len(b.numbers), 0))...)
		copy(b.numbers[at:], numbers[:n])
		place, numbers = place+uint64(n), numbers[n:]
	}
}

// SetWide sets the number that overrides the one at a place, or with the zero value removes it.
func (m *Memory) SetWide(place uint64, number catalogue.Wide) {
	if m.wide == nil {
		m.wide = map[uint64]catalogue.Wide{}
	}
	m.wide[place] = number
}

// Place returns the offset at which a value is stored.
func (m *Memory) Place(s Spot) uint64 { return s.Node.Place(m.Elements, s.Index) + s.Skew }

// At returns the value that a pointer into the memory leads to, and reports whether that is a shared one.
func (m *Memory) At(address uint64) (Spot, bool) {
	n, index, skew := m.Element.Form().AtAddress(m.Elements, address)
	if n == nil || n.Type == nil {
		return Spot{}, false
	}
	return Spot{n, m.Element.types.Of(n.Type), index, skew}, true
}

// Leaf returns a pointer of any kind, a string or an interface.
func (m *Memory) Leaf(s Spot) Leaf {
	place := m.Place(s)
	_, leaves := m.contentAt(place)
	if i, isFound := searchLeaf(leaves, place); isFound {
		return leaves[i].Leaf
	}
	return Leaf{}
}

// Bounds returns the length and the capacity of a slice.
func (m *Memory) Bounds(s Spot) (length, capacity uint64) {
	place := m.Place(s)
	return m.Uint(place+WordSize, WordSize), m.Uint(place+2*WordSize, WordSize)
}

// AppendNumbers appends some bytes from a place on.
func (m *Memory) AppendNumbers(b []byte, place, size uint64) []byte {
	for size > 0 {
		stored, _ := m.contentAt(place)
		at := place % protocol.BlockSize
		n := min(size, protocol.BlockSize-at)

		stored = stored[min(at, uint64(len(stored))):min(at+n, uint64(len(stored)))]
		b = append(append(b, stored...), make([]byte, n-uint64(len(stored)))...)
		place, size = place+n, size-n
	}
	return b
}

// AppendText appends the bytes of a string that points into the memory, as far as the memory has them.
func (m *Memory) AppendText(b []byte, l Leaf) []byte {
	first, _ := m.At(l.Address)
	return m.AppendNumbers(b, m.Place(first), min(l.Number, m.Elements*m.Element.Form().Size()))
}

// Uint returns at most eight bytes from a place on.
func (m *Memory) Uint(place, size uint64) uint64 {
	var word [WordSize]byte
	m.AppendNumbers(word[:0:size], place, size)
	return binary.LittleEndian.Uint64(word[:])
}

// Wide returns a number that did not fit its place, or the zero value if the place has the number.
func (m *Memory) Wide(s Spot) catalogue.Wide {
	place := m.Place(s)
	number, isSet := m.wide[place]
	if !isSet && m.LoadFact != nil {
		copy(number[:], m.LoadFact(catalogue.WideKey(place)))
	}
	return number
}

// A Number is a bool or a number of any kind.
type Number struct {
	Kind   catalogue.Kind
	Size   uint64
	IsWide bool // it did not fit its place, so its kind and its size are not those of its type
	stored [2 * WordSize]byte
}

// Number returns a bool or a number, wherever it is stored.
func (m *Memory) Number(s Spot) Number {
	if wide := m.Wide(s); wide[0] != 0 {
		n := Number{Kind: catalogue.Kind(wide[0]), Size: WordSize, IsWide: true}
		copy(n.stored[:], wide[1:])
		return n
	}

	n := Number{Kind: s.Type.Kind, Size: s.Type.Size}
	m.AppendNumbers(n.stored[:0], m.Place(s), n.Size)
	return n
}

// Bytes returns the stored bytes.
func (n *Number) Bytes() []byte { return n.stored[:n.Size] }

// Uint returns the bits of any number but a complex one.
func (n Number) Uint() uint64 { return binary.LittleEndian.Uint64(n.stored[:]) }

// Int returns a signed integer.
func (n Number) Int() int64 {
	unused := 64 - 8*n.Size
	return int64(n.Uint()) << unused >> unused
}

// Float returns a floating-point number.
func (n Number) Float() float64 { return floatOf(n.stored[:n.Size]) }

// Complex returns a complex number.
func (n Number) Complex() complex128 {
	return complex(floatOf(n.stored[:n.Size/2]), floatOf(n.stored[n.Size/2:n.Size]))
}

func floatOf(stored []byte) float64 {
	if len(stored) == 4 {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(stored)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(stored))
}

// IsZero reports whether a value is that of new memory.
func (m *Memory) IsZero(s Spot) bool {
	count := s.Type.Count
	s.Type = s.Type.Element
	for i := range count {
		if !m.isZeroElement(s.After(i)) {
			return false
		}
	}
	return true
}

func (m *Memory) isZeroElement(s Spot) bool {
	switch {
	case s.Type.Kind.IsNumber():
		n := m.Number(s)
		return !n.IsWide && n.stored == Number{}.stored
	case s.Node.Size > 0:
		return m.Leaf(s).isZero()
	}

	for field := range s.Members() {
		if !m.IsZero(field) {
			return false
		}
	}
	return true
}

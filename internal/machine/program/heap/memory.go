package heap

// This file keeps the content of memory. A part is the changes that fill an empty block, without their
// ChangeEnd, so it is sent as it is stored. Only a large object without leaves is stored as its bytes.

import (
	"bytes"
	"encoding/binary"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	wordSize    = 8
	rawPartSize = 64 << 10

	// zeroRun is the size of the blocks of zeroes that are left out of a raw part when it is sent.
	zeroRun = 512

	// costOfWord is what each word of a block takes to be decoded and encoded.
	costOfWord = 16
)

var zeroes [rawPartSize]byte

func isZero(b []byte) bool { return bytes.Equal(b, zeroes[:len(b)]) }

func (s *shape) isRaw() bool { return s.hasOnlyNumbers() && s.size > protocol.BlockSize }

func (s *shape) partSize() uint64 {
	if s.isRaw() {
		return rawPartSize
	}
	return protocol.BlockSize
}

// extent returns the number of bytes that a change covers at least.
func extent(c *protocol.Change) uint64 {
	switch c.Code {
	case protocol.ChangeBytes, protocol.ChangeMasked:
		return uint64(len(c.Bytes))
	case protocol.ChangeCounter, protocol.ChangeAdd32:
		return 4
	}
	return wordSize
}

// readChanges checks a list of changes against an object, and adds what it names to h.names. It returns the
// list without its end, and the first and the last offset that it covers.
func (h *Machine) readChanges(r *protocol.Reader, o *object) (changes []byte, low, high uint64) {
	start := r.Rest
	limit := o.size
	if o.class == protocol.Growing {
		limit = h.largestObject()
	}

	low = limit
	for c := new(protocol.Change); r.Change(c); {
		size := extent(c)
		if size == 0 || c.Offset >= limit || size > limit-c.Offset || c.IsLeaf() && (c.Offset%wordSize != 0 || o.hasOnlyNumbers()) {
			r.Failed = true
		}
		if c.IsLeaf() && c.Number != 0 {
			h.names = append(h.names, c.Number)
		}
		low, high = min(low, c.Offset), max(high, c.Offset+size-1)
	}

	r.Failed = r.Failed || low == limit
	if r.Failed {
		return nil, 0, 0
	}
	return start[:len(start)-len(r.Rest)-1], low, high
}

// applyMemory applies the rest of a RecordContent or RecordMemory, and returns the chunk that it changes.
func (h *Machine) applyMemory(id uint64, o *object, r *protocol.Reader, isContent bool) (chunk uint64) {
	changes, low, high := h.readChanges(r, o)
	chunk = low / protocol.ChunkSize

	// The fields of such an object lie in another order here than in its sender, whose blocks so are not these.
	if o.class == protocol.Growing && !r.Failed {
		if high >= o.size {
			h.grow(id, o, high/wordSize*wordSize+wordSize)
		}
		isContent = isContent && high < protocol.BlockSize && len(o.first) == 0
	}

	switch {
	case r.Failed || o.class == protocol.Array && high/protocol.ChunkSize != chunk:
		r.Failed = true
	case isContent && !o.isRaw():
		r.Failed = low/protocol.BlockSize != high/protocol.BlockSize
		replace(h.changePart(id, o, low/protocol.BlockSize), changes)
	default:
		e := &h.editor
		e.heap, e.id, e.object = h, id, o
		e.apply(changes)
		e.closePart()
	}
	return chunk
}

// An editor applies changes to an object, in one part after the other.
type editor struct {
	heap   *Machine
	id     uint64
	object *object

	part    *[]byte // nil if none is open
	start   uint64  // its offset in the object
	numbers []byte  // its bytes: the part itself, or in block

	block   [protocol.BlockSize]byte
	leaves  [protocol.BlockSize / wordSize][]byte // each is a whole change
	encoded protocol.Writer
}

// at returns the numbers from an offset to the end of its part, which it opens.
func (e *editor) at(offset uint64) []byte {
	if offset-e.start >= uint64(len(e.numbers)) {
		e.closePart()
		e.openPart(offset / e.object.partSize())
	}
	return e.numbers[offset-e.start:]
}

func (e *editor) openPart(number uint64) {
	o := e.object
	e.part, e.start = e.heap.changePart(e.id, o, number), number*o.partSize()
	size := min(o.partSize(), o.size-e.start)

	if !o.isRaw() {
		e.heap.budget -= int(size)/wordSize*costOfWord + len(*e.part)
		e.numbers = e.block[:size]
		e.apply(*e.part)
		return
	}

	// For a single word, the whole part may have to be read from disk and written back.
	if key := (pageKey{e.id, number}); key != e.heap.lastPart {
		e.heap.lastPart = key
		e.heap.budget -= int(size) / 2
	}
	if len(*e.part) == 0 {
		e.heap.budget -= int(size) / 2
		*e.part = make([]byte, size)
	}
	e.numbers = *e.part
}

func (e *editor) closePart() {
	if e.part != nil && !e.object.isRaw() {
		e.encodeBlock()
		replace(e.part, e.encoded)
	}
	e.part, e.numbers = nil, nil
}

// encodeBlock empties the block into encoded. It leaves out every word that is zero: a variable may have
// fields there that each process has for itself.
func (e *editor) encodeBlock() {
	e.encoded = e.encoded[:0]
	size := len(e.numbers)
	for at := 0; at < size; at += wordSize {
		if leaf := &e.leaves[at/wordSize]; *leaf != nil {
			e.encoded, *leaf = append(e.encoded, *leaf...), nil
			continue
		}

		end := at
		for end < size && e.leaves[end/wordSize] == nil && binary.LittleEndian.Uint64(e.block[end:]) != 0 {
			end += wordSize
		}
		if end > at {
			writeRun(&e.encoded, e.start+uint64(at), e.numbers[at:min(end, size)])
			at = end - wordSize
		}
	}
	clear(e.numbers)
}

func writeRun(w *protocol.Writer, offset uint64, numbers []byte) {
	w.Byte(protocol.ChangeBytes)
	w.Uint(offset)
	w.Bytes(numbers)
}

func (e *editor) apply(changes []byte) {
	var c protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&c); changes = r.Rest {
		switch c.Code {
		case protocol.ChangeBytes:
			e.write(c.Offset, c.Bytes)
		case protocol.ChangeMasked:
			e.writeMasked(c.Offset, c.Mask, c.Bytes)
		case protocol.ChangeTickets:
			e.write(c.Offset, zeroes[:wordSize])
			fallthrough
		case protocol.ChangeCounter, protocol.ChangeAdd32, protocol.ChangeAdd64:
			e.add(c.Offset, extent(&c), c.Number)
		default:
			e.at(c.Offset)
			e.leaves[(c.Offset-e.start)/wordSize] = changes[:len(changes)-len(r.Rest)]
		}
	}
}

func (e *editor) write(offset uint64, numbers []byte) {
	for len(numbers) > 0 {
		n := copy(e.at(offset), numbers)
		offset, numbers = offset+uint64(n), numbers[n:]
	}
}

// widened has, for each mask, the word with all bits set in the bytes that the mask names.
var widened = func() (words [256]uint64) {
	for mask := 1; mask < len(words); mask++ {
		words[mask] = words[mask>>1]<<8 | uint64(mask&1)*0xff
	}
	return words
}()

func (e *editor) writeMasked(offset uint64, masks, words []byte) {
	var to []byte
	for _, mask := range masks {
		if len(to) < wordSize {
			to = e.at(offset)
		}

		if len(to) >= wordSize {
			kept := binary.LittleEndian.Uint64(to) &^ widened[mask]
			binary.LittleEndian.PutUint64(to, kept|binary.LittleEndian.Uint64(words)&widened[mask])
			to = to[wordSize:]
		} else { // the words of a variable may begin anywhere, and lie in two parts
			for i := range uint64(wordSize) {
				if mask>>i&1 != 0 {
					e.at(offset + i)[0] = words[i]
				}
			}
		}
		offset, words = offset+wordSize, words[wordSize:]
	}
}

func (e *editor) add(offset, width, difference uint64) {
	for i := range width {
		b := &e.at(offset + i)[0]
		difference += uint64(*b)
		*b = byte(difference)
		difference >>= 8
	}
}

// sendMemory sends a part to a process that has an empty copy.
func (h *Machine) sendMemory(p *process, id uint64, o *object, number uint64, part []byte) {
	w := h.writerFor(p)
	w.Record(protocol.RecordContent, id)
	if o.isRaw() {
		writeNonZero(w, number*rawPartSize, part)
	} else {
		*w = append(*w, part...)
	}
	w.Byte(protocol.ChangeEnd)
}

func writeNonZero(w *protocol.Writer, offset uint64, numbers []byte) {
	for start := 0; start < len(numbers); {
		end := start
		for end < len(numbers) && !isZero(numbers[end:min(end+zeroRun, len(numbers))]) {
			end = min(end+zeroRun, len(numbers))
		}
		if end > start {
			writeRun(w, offset+uint64(start), numbers[start:end])
		}
		start = end + zeroRun
	}
}

// addNames adds to h.names the objects that a list of changes names.
func (h *Machine) addNames(changes []byte) {
	var c protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&c); {
		if c.IsLeaf() && c.Number != 0 {
			h.names = append(h.names, c.Number)
		}
	}
}

// Package binenc has the primitives of DistGear's binary formats: messages, journals, ledger entries
// and snapshots. Integers are varints as in encoding/binary; strings and byte slices have a uvarint
// length in front.
//
//	b = binenc.AppendBytes(binary.AppendUvarint(b, t.count), t.name)
//
//	r := binenc.NewReader(b)
//	t := thing{count: r.Uint(maxCount), name: r.Text()}
//	if !r.End() {
//		return errMalformed
//	}
//
// A [Reader] accepts any input without panicking, and never returns a count or length that exceeds
// the remaining input.
package binenc

import (
	"encoding/binary"
	"math"
)

// AppendBytes appends the length of s and then s.
func AppendBytes[B []byte | string](b []byte, s B) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// AppendBool appends one byte, 0 or 1.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// Reader decodes values from a byte slice, which it does not modify. After the first failure it
// has no input left and returns only zero values, so a caller needs to check just once, with Bad or
// End. The zero value has no input.
type Reader struct {
	b       []byte
	bad     bool
	lenient bool // varints may be longer than necessary
}

// NewReader returns a reader that accepts only the shortest encoding of each varint, so that
// decoded values encode to the same bytes again.
func NewReader(b []byte) Reader { return Reader{b: b} }

// NewLenientReader returns a reader that also accepts padded varints, as encoding/binary does.
func NewLenientReader(b []byte) Reader { return Reader{b: b, lenient: true} }

// Fail marks the input as malformed.
func (r *Reader) Fail() { r.b, r.bad = nil, true }

// Bad reports whether the reader has failed.
func (r *Reader) Bad() bool { return r.bad }

// End reports whether all input was read without a failure.
func (r *Reader) End() bool { return !r.bad && len(r.b) == 0 }

// Rest returns the unread input without consuming it.
func (r *Reader) Rest() []byte { return r.b }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.b) == 0 {
		r.Fail()
		return 0
	}

	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// Flags reads a byte, and fails if it has bits outside mask.
func (r *Reader) Flags(mask byte) byte {
	c := r.Byte()
	if c&^mask != 0 {
		r.Fail()
		return 0
	}
	return c
}

// Bool reads a byte that must be 0 or 1.
func (r *Reader) Bool() bool { return r.Flags(1) != 0 }

// Fixed64 reads a little-endian number of 8 bytes.
func (r *Reader) Fixed64() uint64 {
	if len(r.b) < 8 {
		r.Fail()
		return 0
	}

	v := binary.LittleEndian.Uint64(r.b)
	r.b = r.b[8:]
	return v
}

// Uvarint reads a number that binary.AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	if len(r.b) > 0 && r.b[0] < 0x80 { // the common case
		v := uint64(r.b[0])
		r.b = r.b[1:]
		return v
	}

	v, n := binary.Uvarint(r.b)
	if n <= 0 || !r.lenient && r.b[n-1] == 0 { // a final zero is padding
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Varint reads a number that binary.AppendVarint wrote.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Uint reads a uvarint, and fails if it exceeds limit.
func (r *Reader) Uint(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Fail()
		return 0
	}
	return v
}

// Uint32 reads a uvarint that must fit in a uint32.
func (r *Reader) Uint32() uint32 { return uint32(r.Uint(math.MaxUint32)) }

// Int reads a uvarint that must fit in an int64. The result is never negative.
func (r *Reader) Int() int64 { return int64(r.Uint(math.MaxInt64)) }

// Count reads the length of a list, and fails if the remaining input cannot hold that many elements
// of minSize bytes. minSize must be positive.
func (r *Reader) Count(minSize int) uint64 {
	n := r.Uvarint()
	if n > uint64(len(r.b)/minSize) {
		r.Fail()
		return 0
	}
	return n
}

// Bytes reads a slice that AppendBytes wrote. The result points into the input.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint() // not Count(1), which costs a call and a division
	if n > uint64(len(r.b)) {
		r.Fail()
		return nil
	}

	s := r.b[:n:n]
	r.b = r.b[n:]
	return s
}

// Text is like Bytes, but returns a copy as a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

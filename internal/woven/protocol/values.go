package protocol

// Writer appends values to itself. Numbers are the varints of encoding/binary, which this package
// cannot import.
type Writer []byte

// Byte appends one byte.
func (w *Writer) Byte(b byte) { *w = append(*w, b) }

// Bool appends a truth value.
func (w *Writer) Bool(v bool) {
	if v {
		w.Byte(1)
	} else {
		w.Byte(0)
	}
}

// Uint appends a number.
func (w *Writer) Uint(v uint64) {
	for ; v >= 0x80; v >>= 7 {
		w.Byte(byte(v) | 0x80)
	}
	w.Byte(byte(v))
}

// Bytes appends b behind its length.
func (w *Writer) Bytes(b []byte) {
	w.Uint(uint64(len(b)))
	*w = append(*w, b...)
}

// Text appends s behind its length.
func (w *Writer) Text(s string) {
	w.Uint(uint64(len(s)))
	*w = append(*w, s...)
}

// Reader reads what a Writer wrote. Past the end it sets Failed and returns zero values.
type Reader struct {
	Rest   []byte
	Failed bool
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Failed = true
		return 0
	}
	b := r.Rest[0]
	r.Rest = r.Rest[1:]
	return b
}

// Bool reads a truth value.
func (r *Reader) Bool() bool { return r.Byte() != 0 }

// Uint reads a number.
func (r *Reader) Uint() (v uint64) {
	const longest = 10 // bytes

	// Rest changes once, because each store of a pointer costs while the garbage collector runs.
	for i, b := range r.Rest[:min(len(r.Rest), longest)] {
		v |= uint64(b&0x7f) << (7 * i)
		if b < 0x80 {
			r.Rest = r.Rest[i+1:]
			return v
		}
	}
	r.Rest, r.Failed = nil, true
	return 0
}

// Take returns the next n bytes without copying them, or nil if n is 0.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Rest, r.Failed = nil, true
		return nil
	}
	if n == 0 {
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Bytes reads a length and that many bytes, without copying them.
func (r *Reader) Bytes() []byte { return r.Take(r.Uint()) }

// Text reads a length and that many bytes as a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

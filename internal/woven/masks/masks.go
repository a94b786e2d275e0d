// Package masks finds the numbers that differ between two rows of words, and stores just those.
//
//	var m masks.Mask
//	m.Compare(now, twin, unit)
//	masks.Store(elsewhere, m.Bytes(), words)
//
// It is compiled into every woven program, and so imports only unsafe. Words are little-endian.
package masks

import "unsafe"

// Words is the number of words that a Mask describes, and Size the number of their bytes.
const (
	Words = 64
	Size  = 8 * Words
)

// A Mask has a bit for each byte of a row of words, and so a byte for each word.
type Mask [Words / 8]uint64

// Bytes returns the mask with one element for each word.
func (m *Mask) Bytes() *[Words]byte { return (*[Words]byte)(unsafe.Pointer(m)) }

// Compare sets the mask to the numbers of unit bytes in which now differs from twin, and copies them
// into twin. Others may be writing to now: what twin gets is what was compared.
func (m *Mask) Compare(now, twin []uint64, unit uintptr) {
	*m = Mask{}
	for group := 0; 8*group < len(now); group++ {
		now, twin := now[8*group:], twin[8*group:]

		// A scattered write leaves most groups of eight words as they are.
		if len(now) >= 8 && len(twin) >= 8 && (now[0]^twin[0])|(now[1]^twin[1])|(now[2]^twin[2])|(now[3]^twin[3])|
			(now[4]^twin[4])|(now[5]^twin[5])|(now[6]^twin[6])|(now[7]^twin[7]) == 0 {
			continue
		}

		var bits uint64
		for i, word := range now[:min(len(now), 8)] {
			bits |= uint64(nonZeroBytes(word^twin[i])) << (8 * i)
			twin[i] = word
		}
		m[group] = bits
	}

	// A number counts as a whole, so that no process ever sees a part of a new one.
	for i, bits := range m {
		switch unit {
		case 2:
			m[i] = (bits | bits>>1) & 0x5555555555555555 * 0x3
		case 4:
			bits |= bits >> 1
			m[i] = (bits | bits>>2) & 0x1111111111111111 * 0xf
		case 8:
			bits |= bits >> 1
			bits |= bits >> 2
			m[i] = (bits | bits>>4) & 0x0101010101010101 * 0xff
		}
	}
}

// nonZeroBytes returns a bit for each byte of a word that is not zero.
func nonZeroBytes(word uint64) byte {
	const low7 = 0x7f7f7f7f7f7f7f7f
	highBits := (word&low7 + low7 | word) &^ low7
	return byte(highBits >> 7 * 0x0102040810204080 >> 56) // the product gathers them in the last byte
}

// Count returns the number of bytes in the mask, and the number of runs that they form.
func (m *Mask) Count() (bytes, runs int) {
	var previous uint64 // the bit before the first of bits
	for _, bits := range m {
		if bits != 0 {
			bytes += ones(bits)
			runs += ones(bits &^ (bits<<1 | previous))
		}
		previous = bits >> 63
	}
	return bytes, runs
}

// Run returns the first run of bytes in the mask at or behind an offset. Without one, start is Size.
func (m *Mask) Run(from int) (start, end int) {
	start = m.next(from, 0)
	return start, m.next(start, ^uint64(0))
}

// next returns the first offset from the given one on whose bit differs from those of skipped, or Size.
func (m *Mask) next(from int, skipped uint64) int {
	for ; from < Size; from = from&^63 + 64 {
		if bits := (m[from/64] ^ skipped) >> (from % 64); bits != 0 {
			return from + ones(bits&-bits-1)
		}
	}
	return Size
}

// Span returns the shortest range of words that has all bytes of the mask.
func (m *Mask) Span() (first, end int) {
	bytes := m.Bytes()
	for end = Words; end > 0 && bytes[end-1] == 0; {
		end--
	}
	for first < end && bytes[first] == 0 {
		first++
	}
	return first, end
}

// ones counts the bits that are set.
func ones(x uint64) int {
	x -= x >> 1 & 0x5555555555555555
	x = x&0x3333333333333333 + x>>2&0x3333333333333333
	return int((x + x>>4) & 0x0f0f0f0f0f0f0f0f * 0x0101010101010101 >> 56)
}

// Store writes those bytes of words that a mask names. It neither reads nor writes the others, which
// another goroutine may be changing, and it writes each aligned number in one store.
func Store(to []uint64, mask, words []byte) {
	to = to[:len(mask)]
	for i, bits := range mask {
		if bits == 0 {
			continue
		}

		b := words[8*i:][:8]
		word := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		if bits == 0xff {
			to[i] = word
			continue
		}

		for p := unsafe.Pointer(&to[i]); ; p = unsafe.Add(p, 4) {
			if bits&0xf == 0xf {
				*(*uint32)(p) = uint32(word)
			} else {
				storePair(p, bits, uint16(word))
				storePair(unsafe.Add(p, 2), bits>>2, uint16(word>>16))
			}
			if bits, word = bits>>4, word>>32; bits == 0 {
				break
			}
		}
	}
}

// storePair writes those of two bytes that the lowest two bits name.
func storePair(p unsafe.Pointer, bits byte, pair uint16) {
	switch bits & 3 {
	case 1:
		*(*byte)(p) = byte(pair)
	case 2:
		*(*byte)(unsafe.Add(p, 1)) = byte(pair >> 8)
	case 3:
		*(*uint16)(p) = pair
	}
}

package statedump

// This file writes values as JSON, apart from those that lead to other objects. All names that are not the program's have
// a "$". The spelling of numbers and texts is that of package storedform.

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostExact is the greatest integer that jq and JavaScript keep exactly. Larger ones are written in quotes.
const mostExact = 1 << 53

// unbounded lets row write all elements.
const unbounded = math.MaxInt

func (e *exporter) put(text string)     { e.out = append(e.out, text...) }
func (e *exporter) putText(text string) { e.out = appendText(e.out, []byte(text), false) }

func (e *exporter) begin(bracket string) {
	if e.depth++; e.depth >= mostDepth {
		fail("a value is nested more than %d levels deep", mostDepth)
	}
	e.put(bracket)
}

func (e *exporter) end(bracket string) {
	e.depth--
	e.put(bracket)
}

// separate precedes an element or a member.
func (e *exporter) separate() {
	if last := e.out[len(e.out)-1]; last != '{' && last != '[' {
		e.out = append(e.out, ',')
	}
}

// name begins a member. The names of Go's fields need no escapes, but those of a faulty catalogue may.
func (e *exporter) name(name string) {
	e.separate()
	e.putText(name)
	e.put(":")
}

func (e *exporter) value(m *memory, s spot) {
	e.spend(1)
	switch kind := s.typ.Kind; {
	case kind.IsNumber():
		e.number(m, s)
	case kind == catalogue.Array:
		e.array(m, s.first(), s.typ.Size, "")
	case kind == catalogue.Struct, kind == catalogue.Lock:
		e.structure(m, s)
	case kind == catalogue.String:
		e.string(m.leafAt(s))
	case kind == catalogue.Slice:
		e.slice(m, s, "")
	case kind == catalogue.Interface:
		e.iface(m.leafAt(s))
	default:
		e.pointer(useOf(s.typ), m.leafAt(s).Pointer)
	}
}

// member writes a value with a name, and beside it the spare capacity of a slice or the omitted zeroes of an array.
func (e *exporter) member(name string, m *memory, s spot) {
	switch e.name(name); s.typ.Kind {
	case catalogue.Slice:
		e.slice(m, s, name)
	case catalogue.Array:
		e.array(m, s.first(), s.typ.Size, name)
	default:
		e.value(m, s)
	}
}

// storedValue writes the value that a list of changes makes.
func (e *exporter) storedValue(t *storedType, changes []byte) {
	m := e.newMemory(t, t.count, changes)
	e.value(m, t.start())
	e.release(m)
}

func (e *exporter) storedMember(name string, t *storedType, changes []byte) {
	m := e.newMemory(t, t.count, changes)
	e.member(name, m, t.start())
	e.release(m)
}

func (e *exporter) structure(m *memory, s spot) {
	if s.isTime {
		isWritten := e.time(m, s)
		if isWritten {
			return
		}
	}

	e.begin("{")
	for _, f := range s.fields {
		outer := e.trail
		if len(outer) > 0 {
			e.trail = append(outer, f.Name)
		}
		e.member(f.Name, m, s.member(f))
		e.trail = outer
	}
	e.end("}")
}

// time writes a time.Time, or reports false for one that has no text.
func (e *exporter) time(m *memory, s spot) bool {
	wall, ext := m.numberAt(m.placeOf(s.member(s.fields[0])), wordSize), m.numberAt(m.placeOf(s.member(s.fields[1])), wordSize)
	zone, name := m.leafAt(s.member(s.fields[2])), ""
	if f := e.FactAt(zone.Target); zone.To == protocol.ToOwn && zone.Address == 0 && f.Subject == catalogue.Variable && isNameOfZone(f.Name) {
		name = f.Name
	}

	text, ok := appendTime(e.text[:0], wall, int64(ext), name)
	switch e.text = text; {
	case !ok:
	case zone.isNil() || name != "":
		e.out = append(e.out, text...)
	default:
		e.begin(`{"$value":`)
		e.out = append(e.out, text...)
		e.member("$zone", m, s.member(s.fields[2]))
		e.end("}")
	}
	return ok
}

// array writes a row whose length is known from elsewhere. If it is the member with a name, another member counts its
// omitted zeroes.
func (e *exporter) array(m *memory, first spot, length uint64, name string) {
	if length <= shortArray {
		e.row(m, first, length, unbounded)
		return
	}

	if name == "" {
		e.begin(`{"$value":`)
		defer e.end("}")
	}
	used := e.withoutZeroes(m, first, length)
	e.row(m, first, used, unbounded)

	// A count of 0 is written too: an import fills up an array that has none, as earlier releases have written it.
	e.name(name + zeroesSuffix)
	e.out = appendCount(e.out, length-used)
}

// withoutZeroes returns the length of a row without the zero values at its end.
func (e *exporter) withoutZeroes(m *memory, first spot, length uint64) uint64 {
	// Bytes one by one would take long for a large buffer that is hardly used.
	for first.typ.isByte() && length > 0 {
		from := length - min(length, protocol.BlockSize)
		e.text = m.appendNumbers(e.text[:0], m.placeOf(first.after(from)), length-from)
		if e.spend(len(e.text) / bytesPerWork); bytes.Count(e.text, []byte{0}) < len(e.text) {
			return from + uint64(len(bytes.TrimRight(e.text, "\x00")))
		}
		length = from
	}

	for length > 0 && m.isZero(first.after(length-1)) {
		e.spend(1)
		length--
	}
	return length
}

// row writes some values until the line has a size, and returns their number.
func (e *exporter) row(m *memory, first spot, length uint64, size int) (written uint64) {
	if first.typ.isByte() {
		e.text = m.appendNumbers(e.text[:0], m.placeOf(first), min(length, mostLine+1))
		e.out = appendText(e.out, e.text, true)
		return length
	}

	e.begin("[")
	for ; written < length && (written == 0 || len(e.out) < size); written++ {
		e.separate()
		e.value(m, first.after(written))
		e.checkLine()
	}
	e.end("]")
	return written
}

func (e *exporter) number(m *memory, s spot) {
	place := m.placeOf(s)
	wide, isWide := m.wide[place]
	if !isWide {
		e.text = m.appendNumbers(e.text[:0], place, s.Size)
		e.out = appendNumber(e.out, s.typ.Kind, e.text)
		return
	}

	kind := catalogue.Kind(wide[0])
	e.put(`{"$` + catalogue.Number{Kind: kind, Size: wordSize}.String() + `":`)
	e.out = appendNumber(e.out, kind, wide[1:])
	e.put("}")
}

func littleEndian(stored []byte) (n uint64) {
	for i, b := range stored {
		n |= uint64(b) << (8 * i)
	}
	return n
}

func appendNumber(b []byte, kind catalogue.Kind, stored []byte) []byte {
	size := uint64(len(stored))
	switch kind {
	case catalogue.Bool:
		return strconv.AppendBool(b, stored[0] != 0)

	case catalogue.Float:
		return appendFloat(b, stored)

	case catalogue.Complex:
		re, im := floatOf(littleEndian(stored[:size/2]), size/2), floatOf(littleEndian(stored[size/2:]), size/2)
		if math.IsNaN(re) || math.IsNaN(im) {
			return appendBits(b, stored)
		}
		return strconv.AppendQuote(b, strconv.FormatComplex(complex(re, im), 'g', -1, int(8*size)))

	case catalogue.Int, catalogue.Counter:
		n := int64(littleEndian(stored)) << (64 - 8*size) >> (64 - 8*size)
		if n < -mostExact || n > mostExact {
			return append(strconv.AppendInt(append(b, '"'), n, 10), '"')
		}
		return strconv.AppendInt(b, n, 10)

	default:
		return appendCount(b, littleEndian(stored))
	}
}

func appendCount(b []byte, n uint64) []byte {
	if n > mostExact {
		return append(strconv.AppendUint(append(b, '"'), n, 10), '"')
	}
	return strconv.AppendUint(b, n, 10)
}

func appendFloat(b, stored []byte) []byte {
	const usualNaN64, usualNaN32 = 0x7ff8000000000001, 0x7fc00000

	size, bits := len(stored), littleEndian(stored)
	switch f := floatOf(bits, uint64(size)); {
	case math.IsNaN(f) && bits != usualNaN64 && bits != usualNaN32:
		return appendBits(b, stored)
	case math.IsNaN(f), math.IsInf(f, 0):
		return strconv.AppendQuote(b, strconv.FormatFloat(f, 'g', -1, 64))
	case f != 0 && (math.Abs(f) < 1e-6 || math.Abs(f) >= 1e21):
		return strconv.AppendFloat(b, f, 'e', -1, 8*size)
	default:
		return strconv.AppendFloat(b, f, 'f', -1, 8*size)
	}
}

func appendBits(b, stored []byte) []byte {
	return append(hex.AppendEncode(append(b, `{"$bits":"`...), stored), `"}`...)
}

// appendText appends a string of JSON, or {"$base64": …}. It escapes what a terminal would not show as text. Bytes with
// such characters are hardly text, and are shorter in Base64.
func appendText(b, text []byte, areBytes bool) []byte {
	start, plain := len(b), 0
	b = append(b, '"')
	for i := 0; i < len(text); {
		c := text[i]
		if ' ' <= c && c < 0x7f && c != '"' && c != '\\' {
			i++
			continue
		}

		r, size := utf8.DecodeRune(text[i:])
		escape := escapeOf(r)
		if r == utf8.RuneError && size == 1 || areBytes && r < ' ' && len(escape) > 2 {
			return append(base64.StdEncoding.AppendEncode(append(b[:start], `{"$base64":"`...), text), `"}`...)
		}
		if escape != "" {
			b, plain = append(append(b, text[plain:i]...), escape...), i+size
		}
		i += size
	}
	return append(append(b, text[plain:]...), '"')
}

// escapeOf returns "" for a character that stands for itself.
func escapeOf(r rune) string {
	switch {
	case r == '"':
		return `\"`
	case r == '\\':
		return `\\`
	case r == '\n':
		return `\n`
	case r == '\r':
		return `\r`
	case r == '\t':
		return `\t`
	case r < ' ', 0x7f <= r && r < 0xa0, 0x2028 <= r && r <= 0x202e, 0x2066 <= r && r <= 0x2069:
		return `\u` + hex.EncodeToString([]byte{byte(r >> 8), byte(r)})
	}
	return ""
}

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

	"github.com/distgear/distgear/internal/hub/storedform"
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

func (e *exporter) value(m *storedform.Memory, s storedform.Spot) {
	e.spend(1)
	switch kind := s.Type.Kind; {
	case kind.IsNumber():
		e.number(m.Number(s))
	case kind == catalogue.Array:
		e.array(m, s.First(), s.Type.Size, "")
	case kind == catalogue.Struct, kind == catalogue.Lock:
		e.structure(m, s)
	case kind == catalogue.String:
		e.string(m.Leaf(s))
	case kind == catalogue.Slice:
		e.slice(m, s, "")
	case kind == catalogue.Interface:
		e.iface(m.Leaf(s))
	default:
		e.pointer(useOf(s.Type), m.Leaf(s).Pointer)
	}
}

// member writes a value with a name, and beside it the spare capacity of a slice or the omitted zeroes of an array.
func (e *exporter) member(name string, m *storedform.Memory, s storedform.Spot) {
	switch e.name(name); s.Type.Kind {
	case catalogue.Slice:
		e.slice(m, s, name)
	case catalogue.Array:
		e.array(m, s.First(), s.Type.Size, name)
	default:
		e.value(m, s)
	}
}

// storedValue writes the value that a list of changes makes.
func (e *exporter) storedValue(t *storedform.Type, changes []byte) {
	m := e.decode(t, t.Count, changes)
	e.value(m, t.Start())
	e.release(m)
}

func (e *exporter) storedMember(name string, t *storedform.Type, changes []byte) {
	m := e.decode(t, t.Count, changes)
	e.member(name, m, t.Start())
	e.release(m)
}

func (e *exporter) structure(m *storedform.Memory, s storedform.Spot) {
	if fields, isTime := fieldsOfTime(s); isTime {
		isWritten := e.time(m, fields)
		if isWritten {
			return
		}
	}

	e.begin("{")
	for f := range s.Members() {
		outer := e.trail
		if len(outer) > 0 {
			e.trail = append(outer, f.Node.Name)
		}
		e.member(f.Node.Name, m, f)
		e.trail = outer
	}
	e.end("}")
}

// time writes a time.Time, or reports false for one that has no text.
func (e *exporter) time(m *storedform.Memory, fields timeFields) bool {
	t := storedform.Time{Wall: m.Number(fields.wall).Uint(), Ext: m.Number(fields.ext).Int()}
	if !t.HasText() {
		return false
	}

	zone, name := m.Leaf(fields.loc), ""
	if f := e.FactAt(zone.Target); zone.To == protocol.ToOwn && zone.Address == 0 && f.Subject == catalogue.Variable && isNameOfZone(f.Name) {
		name = f.Name
	}

	if zone.IsNil() || name != "" {
		e.out = appendTime(e.out, t, name)
		return true
	}
	e.begin(`{"$value":`)
	e.out = appendTime(e.out, t, "")
	e.member("$zone", m, fields.loc)
	e.end("}")
	return true
}

// array writes a row whose length is known from elsewhere. If it is the member with a name, another member counts its
// omitted zeroes.
func (e *exporter) array(m *storedform.Memory, first storedform.Spot, length uint64, name string) {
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
func (e *exporter) withoutZeroes(m *storedform.Memory, first storedform.Spot, length uint64) uint64 {
	// Bytes one by one would take long for a large buffer that is hardly used.
	for first.Type.IsByte() && length > 0 {
		from := length - min(length, protocol.BlockSize)
		e.text = m.AppendNumbers(e.text[:0], m.Place(first.After(from)), length-from)
		if e.spend(len(e.text) / bytesPerWork); bytes.Count(e.text, []byte{0}) < len(e.text) {
			return from + uint64(len(bytes.TrimRight(e.text, "\x00")))
		}
		length = from
	}

	for length > 0 && m.IsZero(first.After(length-1)) {
		e.spend(1)
		length--
	}
	return length
}

// row writes some values until the line has a size, and returns their number.
func (e *exporter) row(m *storedform.Memory, first storedform.Spot, length uint64, size int) (written uint64) {
	if first.Type.IsByte() {
		e.text = m.AppendNumbers(e.text[:0], m.Place(first), min(length, mostLine+1))
		e.out = appendText(e.out, e.text, true)
		return length
	}

	e.begin("[")
	for ; written < length && (written == 0 || len(e.out) < size); written++ {
		e.separate()
		e.value(m, first.After(written))
		e.checkLine()
	}
	e.end("]")
	return written
}

func (e *exporter) number(n storedform.Number) {
	if !n.IsWide {
		e.out = appendNumber(e.out, n)
		return
	}

	e.put(`{"$` + catalogue.Number{Kind: n.Kind, Size: n.Size}.String() + `":`)
	e.out = appendNumber(e.out, n)
	e.put("}")
}

func appendNumber(b []byte, n storedform.Number) []byte {
	switch n.Kind {
	case catalogue.Bool:
		return strconv.AppendBool(b, n.Uint() != 0)

	case catalogue.Float:
		return appendFloat(b, n)

	case catalogue.Complex:
		c := n.Complex()
		if math.IsNaN(real(c)) || math.IsNaN(imag(c)) {
			return appendBits(b, n)
		}
		return strconv.AppendQuote(b, strconv.FormatComplex(c, 'g', -1, int(8*n.Size)))

	case catalogue.Int, catalogue.Counter:
		i := n.Int()
		if i < -mostExact || i > mostExact {
			return append(strconv.AppendInt(append(b, '"'), i, 10), '"')
		}
		return strconv.AppendInt(b, i, 10)

	default:
		return appendCount(b, n.Uint())
	}
}

func appendCount(b []byte, n uint64) []byte {
	if n > mostExact {
		return append(strconv.AppendUint(append(b, '"'), n, 10), '"')
	}
	return strconv.AppendUint(b, n, 10)
}

func appendFloat(b []byte, n storedform.Number) []byte {
	const usualNaN64, usualNaN32 = 0x7ff8000000000001, 0x7fc00000

	size, bits := int(n.Size), n.Uint()
	switch f := n.Float(); {
	case math.IsNaN(f) && bits != usualNaN64 && bits != usualNaN32:
		return appendBits(b, n)
	case math.IsNaN(f), math.IsInf(f, 0):
		return strconv.AppendQuote(b, strconv.FormatFloat(f, 'g', -1, 64))
	case f != 0 && (math.Abs(f) < 1e-6 || math.Abs(f) >= 1e21):
		return strconv.AppendFloat(b, f, 'e', -1, 8*size)
	default:
		return strconv.AppendFloat(b, f, 'f', -1, 8*size)
	}
}

func appendBits(b []byte, n storedform.Number) []byte {
	return append(hex.AppendEncode(append(b, `{"$bits":"`...), n.Bytes()), `"}`...)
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

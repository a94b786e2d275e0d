package codec

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"strings"
	"unsafe"
)

// field is a field of a struct that contains only booleans, numbers and strings. Most inputs and
// results are such structs, so this file encodes them directly, and decodes JSON that looks exactly
// like its own output. Anything else is left to encoding/json: escapes, a different order, spaces,
// unknown names, missing fields.
type field struct {
	key    string // the text before the value: `{"id":`, `,"name":`
	offset uintptr
	info   typeInfo // only op and size are set
}

// scalarFields returns the fields of the struct t, or nil if one of them is not a scalar, is embedded, or has
// methods for JSON, options in its tag or an unusual name.
func scalarFields(t reflect.Type) []field {
	var fs []field
	seen := map[string]bool{}
	for sf := range t.Fields() {
		tag := sf.Tag.Get("json")
		if !sf.IsExported() && !sf.Anonymous || tag == "-" {
			continue
		}

		name, options, _ := strings.Cut(tag, ",")
		if name == "" {
			name = sf.Name
		}
		if sf.Anonymous || hasText(sf.Type) || sf.Type == reflect.TypeFor[json.Number]() || !isPlainName(name) || seen[name] {
			return nil
		}
		seen[name] = true

		f := field{key: `,"` + name + `":`, offset: sf.Offset, info: typeInfo{size: uint8(sf.Type.Size())}}
		if len(fs) == 0 {
			f.key = "{" + f.key[1:]
		}

		switch k := sf.Type.Kind(); {
		case options != "":
			return nil
		case k == reflect.String:
			f.info.op = opString
		case k == reflect.Bool:
			f.info.op = opBool
		case k >= reflect.Int && k <= reflect.Int64:
			f.info.op = opInt
		case k >= reflect.Uint && k <= reflect.Uint64:
			f.info.op = opUint
		case k == reflect.Float32 || k == reflect.Float64:
			f.info.op = opFloat
		default:
			return nil
		}
		fs = append(fs, f)
	}
	return fs
}

// isPlainName reports whether JSON writes a field's name as it is.
func isPlainName(name string) bool {
	return !strings.ContainsFunc(name, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' && c != '.'
	})
}

// appendFields appends the JSON of the struct at p. It returns false for a NaN, an infinity, and a string that may
// need escapes.
func appendFields(dst []byte, fs []field, p unsafe.Pointer) ([]byte, bool) {
	for i := range fs {
		f := &fs[i]
		dst = append(dst, f.key...)

		at := unsafe.Add(p, f.offset)
		switch f.info.op {
		case opString:
			s := *(*string)(at)
			if unescapedLen(unsafe.Slice(unsafe.StringData(s), len(s)), true) < len(s) {
				return dst, false
			}
			dst = append(dst, '"')
			dst = append(dst, s...)
			dst = append(dst, '"')
		case opBool:
			dst = strconv.AppendBool(dst, *(*bool)(at))
		case opInt:
			dst = strconv.AppendInt(dst, f.info.loadInt(at), 10)
		case opUint:
			dst = strconv.AppendUint(dst, f.info.loadUint(at), 10)
		default:
			v, size := f.info.loadFloat(at)
			if math.IsNaN(v) || math.IsInf(v, 0) {
				return dst, false
			}
			dst = appendFloat(dst, v, size)
		}
	}
	return append(dst, '}'), true
}

// decodeFields decodes b into the struct at p and reports whether it could. If not, the contents of
// the struct are undefined.
func decodeFields(b []byte, fs []field, p unsafe.Pointer) bool {
	for i := range fs {
		f := &fs[i]
		if len(b) < len(f.key) || string(b[:len(f.key)]) != f.key {
			return false
		}
		b = b[len(f.key):]

		at := unsafe.Add(p, f.offset)
		if f.info.op == opString {
			if len(b) == 0 || b[0] != '"' {
				return false
			}
			n := unescapedLen(b[1:], false) + 1
			if n >= len(b) || b[n] != '"' {
				return false
			}
			*(*string)(at) = string(b[1:n])
			b = b[n+1:]
			continue
		}

		n := 0
		for n < len(b) && b[n] != ',' && b[n] != '}' {
			n++
		}
		if !f.info.setScalar(at, b[:n]) {
			return false
		}
		b = b[n:]
	}
	return len(b) == 1 && b[0] == '}'
}

// setScalar stores the boolean or number b at p. It returns false if b is unusual or does not fit.
func (ti *typeInfo) setScalar(p unsafe.Pointer, b []byte) bool {
	switch ti.op {
	case opBool:
		*(*bool)(p) = string(b) == "true"
		return string(b) == "true" || string(b) == "false"
	case opInt:
		v, ok := parseInt(b)
		return ok && ti.setInt(p, v)
	case opUint:
		v, ok := parseInt(b)
		return ok && b[0] != '-' && ti.setUint(p, uint64(v))
	default:
		return ti.setFloat(p, b)
	}
}

// Masks for examining eight bytes at a time.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// unescapedLen returns the length of b up to the first byte that JSON may escape in a string: a
// control character, a quote, a backslash, a non-ASCII byte, and with html also <, > and &.
func unescapedLen(b []byte, html bool) int {
	n := 0
	for ; n+8 <= len(b); n += 8 {
		x := binary.LittleEndian.Uint64(b[n:])
		// Each term sets the high bit of the lowest byte that it matches, and of no byte below.
		m := x | (x-ones*0x20)&^x | zeroBytes(x^ones*'"') | zeroBytes(x^ones*'\\')
		if html {
			m |= zeroBytes(x^ones*'<') | zeroBytes(x^ones*'>') | zeroBytes(x^ones*'&')
		}
		if m &= highs; m != 0 {
			return n + bits.TrailingZeros64(m)/8
		}
	}

	for ; n < len(b); n++ {
		if c := b[n]; c < 0x20 || c >= 0x80 || c == '"' || c == '\\' || html && (c == '<' || c == '>' || c == '&') {
			return n
		}
	}
	return n
}

// zeroBytes sets the high bit of the lowest zero byte of x, and of no byte below.
func zeroBytes(x uint64) uint64 { return (x - ones) &^ x }

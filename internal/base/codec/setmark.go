package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// A reader that lacks a field may ignore it if it is zero, or else no deploy could add one. But JSON writes a pointer to
// false as it writes false, and a set of names as it writes a struct of zeros. So the writer puts setMark before such a
// value. White space changes nothing for other readers. Keys have no such fields, and keep their bytes.
const setMark = '\t'

// mayLookZero reports whether a value of t may be written like a zero value although it is set.
func mayLookZero(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface || t.Kind() == reflect.Map
}

// markSetFields adds the marks to the JSON at payload[from:]. JSON that is stored within other JSON loses its white
// space, so with inName the mark is an escape for the first character of the field's name.
func (ti *typeInfo) markSetFields(payload []byte, from int, inName bool) []byte {
	var places []cursor
	ti.shape.findSetZeros(payload, from, &places)
	if len(places) == 0 {
		return payload
	}

	slices.SortFunc(places, func(a, b cursor) int { return a.i - b.i })
	marked, copied := make([]byte, 0, len(payload)+len(places)), 0
	for _, at := range places {
		if !inName {
			marked, copied = append(append(marked, payload[copied:at.i]...), setMark), at.i
		} else if first, size := utf8.DecodeRune(at.rawName()); first != '\\' {
			marked, copied = append(marked, payload[copied:at.nameFrom+1]...), at.nameFrom+1+size
			for _, unit := range utf16.AppendRune(nil, first) {
				marked = fmt.Appendf(marked, `\u%04x`, unit)
			}
		}
	}
	return append(marked, payload[copied:]...)
}

// findSetZeros adds the places of the values within b[i:] that need a mark, and returns the end of that value.
func (s *shape) findSetZeros(b []byte, i int, places *[]cursor) (end int) {
	if s == nil || s.floatBits != 0 || i >= len(b) || b[i] != '{' && b[i] != '[' {
		return skipValue(b, i)
	}

	c := cursor{b: b, i: i, isObject: b[i] == '{'}
	for c.next() {
		if !s.isStruct {
			c.i = s.elem.findSetZeros(b, c.i, places)
			continue
		}

		index, ok := s.indexAt(&c)
		if !ok {
			c.i = skipValue(b, c.i)
			continue
		}

		f, start := &s.fields[index], c
		if c.i = f.shape.findSetZeros(b, start.i, places); !mayLookZero(f.Type) {
			continue
		}
		value := b[start.i:c.i]
		if isEmpty := string(value) == "null" || string(value) == "{}" && f.Type.Kind() == reflect.Map; !isEmpty && isZeroJSON(value) {
			*places = append(*places, start)
		}
	}
	return c.i
}

// isSet reports whether the member at the cursor, which has the given value, is more than a zero value.
func (c *cursor) isSet(value []byte) bool {
	isMarked := c.i > c.nameTo+1 && c.b[c.i-1] == setMark || bytes.HasPrefix(c.rawName(), []byte(`\u`))
	return isMarked && string(value) != "null" || !isZeroJSON(value)
}

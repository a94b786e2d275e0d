package codec

import (
	"reflect"
	"slices"
)

// A reader that lacks a field may ignore it if it is zero, or else no deploy could add one. But JSON writes a pointer to
// false as it writes false, and a set of names as it writes a struct of zeros. So the writer puts setMark before such a
// value. White space changes nothing for other readers. Keys have no such fields, and keep their bytes.
const setMark = '\t'

// mayLookZero reports whether a value of t may be written like a zero value although it is set.
func mayLookZero(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface || t.Kind() == reflect.Map
}

// markSetFields adds the marks to the JSON at payload[from:].
func (ti *typeInfo) markSetFields(payload []byte, from int) []byte {
	var places []int
	ti.shape.findSetZeros(payload, from, &places)
	if len(places) == 0 {
		return payload
	}

	slices.Sort(places)
	marked, copied := make([]byte, 0, len(payload)+len(places)), 0
	for _, at := range places {
		marked, copied = append(append(marked, payload[copied:at]...), setMark), at
	}
	return append(marked, payload[copied:]...)
}

// findSetZeros adds the places of the values within b[i:] that need a mark, and returns the end of that value.
func (s *shape) findSetZeros(b []byte, i int, places *[]int) (end int) {
	if s == nil || s.floatBits != 0 || i >= len(b) || b[i] != '{' && b[i] != '[' {
		return skipValue(b, i)
	}

	c := cursor{b: b, i: i, isObject: b[i] == '{'}
	for c.next() {
		if !s.isStruct {
			c.i = s.elem.findSetZeros(b, c.i, places)
			continue
		}

		index, ok := s.byName[string(c.rawName())]
		if !ok {
			index, ok = s.byName[c.name()]
		}
		if !ok {
			c.i = skipValue(b, c.i)
			continue
		}

		f, start := &s.fields[index], c.i
		if c.i = f.shape.findSetZeros(b, start, places); !mayLookZero(f.Type) {
			continue
		}
		value := b[start:c.i]
		if isEmpty := string(value) == "null" || string(value) == "{}" && f.Type.Kind() == reflect.Map; !isEmpty && isZeroJSON(value) {
			*places = append(*places, start)
		}
	}
	return c.i
}

// isSet reports whether the member at the cursor, which has the given value, is more than a zero value.
func (c *cursor) isSet(value []byte) bool {
	return c.i > c.nameTo+1 && c.b[c.i-1] == setMark || !isZeroJSON(value)
}

package space

import (
	"encoding/json"
	"math"
	"reflect"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/objects"
)

// newLane returns the lane of a space, by which a process that is alone writes and takes without JSON. Only
// structs of booleans, numbers and strings have one: for others, a copy may differ from what JSON gives.
func (s *Space[T]) newLane() *objects.Lane[T] {
	t := reflect.TypeFor[T]()
	if !isPlainStruct(t) {
		return nil
	}
	fields, _ := userjson.Fields(t)
	if len(fields) != t.NumField() {
		return nil
	}

	var checked []int // strings and floats
	for _, f := range fields {
		switch k := f.Type.Kind(); {
		case len(f.Index) > 1 || marshalsItself(f.Type) || f.Type == reflect.TypeFor[json.Number]():
			return nil
		case k == reflect.String || k == reflect.Float32 || k == reflect.Float64:
			checked = append(checked, f.Index[0])
		case k != reflect.Bool && !isNumber(k):
			return nil
		}
	}

	exact := func(v *T) bool { return isExact(reflect.ValueOf(v).Elem(), checked) }
	return objects.GetLane(s.impl, exact, func(b []byte, v T) []byte {
		b, _ = s.entries.append(b, v, "") // it is exact, so it can be encoded
		return b
	})
}

// isExact reports whether JSON keeps the given strings and floats of a struct as they are, well within the
// size of an entry.
func isExact(v reflect.Value, fields []int) bool {
	room := tuples.MaxEntrySize / 16 // a byte may take seven in JSON
	for _, i := range fields {
		f := v.Field(i)
		if f.Kind() != reflect.String {
			if x := f.Float(); math.IsNaN(x) || math.IsInf(x, 0) {
				return false
			}
		} else if room -= f.Len(); room < 0 || !utf8.ValidString(f.String()) {
			return false
		}
	}
	return true
}

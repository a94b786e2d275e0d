package codec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/userjson"
)

// AppendIdentity appends bytes that stand for a value in every version of its program: they stay the
// same when the fields of a struct change their order, gain or lose omitempty, or are joined by one
// that is zero. They are for comparing and hashing, and cannot be decoded.
func AppendIdentity[T any](dst []byte, v T) ([]byte, error) {
	// This refuses cycles, which the walk below would follow for ever.
	payload, err := Append(dst, v)
	if err != nil || len(payload) == len(dst) || payload[len(dst)] != TagJSON {
		return payload, err
	}
	return appendIdentity(append(dst, TagJSON), reflect.ValueOf(&v).Elem())
}

func appendIdentity(b []byte, v reflect.Value) (_ []byte, err error) {
	for (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil() {
		v = v.Elem()
	}

	var members []member
	switch k := v.Kind(); {
	case IsObject(v.Type()):
		fields, _ := userjson.Fields(v.Type())
		for _, f := range fields {
			if value, err := v.FieldByIndexErr(f.Index); err == nil && !value.IsZero() {
				members = append(members, member{f.Name, value})
			}
		}
	case userjson.Marshals(reflect.PointerTo(v.Type())), k != reflect.Slice && k != reflect.Array && k != reflect.Map, isScalar(v.Type().Elem().Kind()):
		data, err := JSON(v.Interface())
		return append(b, data...), err
	case k == reflect.Map:
		for entry := v.MapRange(); entry.Next() && err == nil; {
			var name []byte
			name, err = JSON(entry.Key().Interface())
			members = append(members, member{string(name), entry.Value()})
		}
	default:
		for i := range v.Len() {
			members = append(members, member{fmt.Sprint(i), v.Index(i)})
		}
	}

	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	b = append(b, '{')
	for i := 0; i < len(members) && err == nil; i++ {
		b, err = appendIdentity(fmt.Appendf(b, ",%q:", members[i].name), members[i].value)
	}
	return append(b, '}'), err
}

// A member is a field of a struct, an entry of a map, or an element of a list.
type member struct {
	name  string
	value reflect.Value
}

func isScalar(k reflect.Kind) bool {
	return k >= reflect.Bool && k <= reflect.Float64 || k == reflect.String
}

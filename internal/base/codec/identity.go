package codec

import (
	"encoding/json/jsontext"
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
	v = indirect(v)
	if isLeaf(v.Type()) {
		data, err := JSON(v.Interface())
		return append(b, data...), err
	}

	members, err := setMembers(v)
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	b = append(b, '{')
	for i := 0; i < len(members) && err == nil; i++ {
		b, err = appendIdentity(fmt.Appendf(b, ",%q:", members[i].name), members[i].value)
	}
	return append(b, '}'), err
}

// Sparse returns payload, which is the encoding of v, without the fields of structs that are zero. Unlike the result of
// AppendIdentity it is JSON, so it can equal the payload of a script.
func Sparse(payload []byte, v any) []byte {
	if v == nil || len(payload) < 2 || payload[0] != TagJSON || payload[1] != '{' && payload[1] != '[' {
		return payload
	}
	if sparse, err := appendSparse(append(make([]byte, 0, len(payload)), TagJSON), reflect.ValueOf(v)); err == nil {
		return sparse
	}
	return payload
}

func appendSparse(b []byte, v reflect.Value) (_ []byte, err error) {
	v = indirect(v)
	if isLeaf(v.Type()) {
		data, err := JSON(v.Interface())
		return append(b, data...), err
	}

	brackets := "{}"
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Array {
		brackets = "[]"
	}

	members, err := setMembers(v)
	b = append(b, brackets[0])
	for i := 0; i < len(members) && err == nil; i++ {
		if i > 0 {
			b = append(b, ',')
		}
		switch name := members[i].name; {
		case brackets == "[]":
		case v.Kind() == reflect.Map && strings.HasPrefix(name, `"`):
			b = append(append(b, name...), ':')
		default:
			b, _ = jsontext.AppendQuote(b, name) // a field's name and a number are valid UTF-8
			b = append(b, ':')
		}
		b, err = appendSparse(b, members[i].value)
	}
	return append(b, brackets[1]), err
}

// indirect follows pointers and interfaces up to one that is nil.
func indirect(v reflect.Value) reflect.Value {
	for (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil() {
		v = v.Elem()
	}
	return v
}

// isLeaf reports whether a value of the type has no field that could be left out.
func isLeaf(t reflect.Type) bool {
	k := t.Kind()
	return !IsObject(t) &&
		(userjson.Marshals(reflect.PointerTo(t)) || k != reflect.Slice && k != reflect.Array && k != reflect.Map || isScalar(t.Elem().Kind()))
}

// setMembers returns the members of a value that is no leaf, without the fields that are zero.
func setMembers(v reflect.Value) (members []member, err error) {
	switch {
	case IsObject(v.Type()):
		fields, _ := userjson.Fields(v.Type())
		for _, f := range fields {
			if value, err := v.FieldByIndexErr(f.Index); err == nil && !value.IsZero() {
				members = append(members, member{f.Name, value})
			}
		}
	case v.Kind() == reflect.Map:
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
	return members, err
}

// A member is a field of a struct, an entry of a map, or an element of a list.
type member struct {
	name  string
	value reflect.Value
}

func isScalar(k reflect.Kind) bool {
	return k >= reflect.Bool && k <= reflect.Float64 || k == reflect.String
}

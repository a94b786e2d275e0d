package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/userjson"
)

// JSON that is stored within other JSON loses the white space of pathmark.go. There an omitted field is marked by a
// member with the value null, once for each path. Readers of all releases take that for zero, or ignore it.

// takesNull reports whether a field of the struct t may be omitted, and decoding null then changes nothing.
func takesNull(t reflect.Type, f *userjson.Field) bool {
	for i := 1; i < len(f.Index); i++ {
		if t.FieldByIndex(f.Index[:i]).Type.Kind() == reflect.Pointer { // the decoder would allocate the embedded struct
			return false
		}
	}

	mayNotice := userjson.Unmarshals(reflect.PointerTo(f.Type)) && f.Type != reflect.TypeFor[time.Time]()
	return f.MayOmit && !mayNotice && f.Type.Kind() != reflect.Interface // an interface may be a oneof
}

// MarkOmitted returns the JSON of a T, as from [Of.MarkedJSON] or [Of.Keep], with the marks of the fields that it omits.
//
// It removes the marks of other versions, since the field that such a mark stands for may now be set under another name.
func (o Of[T]) MarkOmitted(data []byte) []byte {
	return o.lookup().shape.markWithNulls(data, emptyPath, map[pathHash]bool{})
}

// markWithNulls implements MarkOmitted for the part of a value at a path. marked has the paths that have their mark.
func (s *shape) markWithNulls(value []byte, path pathHash, marked map[pathHash]bool) []byte {
	if s == nil || s.floatBits != 0 || s.decoder != nil || len(value) == 0 || value[0] != '{' && (value[0] != '[' || s.isStruct) {
		return value
	}

	members := membersOf(value)
	if !s.isStruct {
		for i := range members {
			members[i].value = s.elem.markWithNulls(members[i].value, path.add("[]"), marked)
		}
		return joinMembers(members, value[0], value[len(value)-1])
	}

	members = slices.DeleteFunc(members, func(m jsonMember) bool {
		f := s.field(m.name)
		return string(m.value) == "null" && (f == nil || f.takesNull)
	})
	for _, f := range s.fields {
		at := path.add(".").add(f.Name)
		if i := indexOfName(members, f.Name); i >= 0 {
			members[i].value = f.shape.markWithNulls(members[i].value, at, marked)
		} else if f.takesNull && !marked[at] {
			name, _ := json.Marshal(f.Name) // a string has no errors
			members, marked[at] = append(members, jsonMember{f.Name, append(name, ':'), []byte("null")}), true
		}
	}
	return joinMembers(members, '{', '}')
}

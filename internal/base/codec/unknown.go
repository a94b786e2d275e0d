package codec

import (
	"reflect"

	"github.com/distgear/distgear/internal/base/userjson"
)

// UnknownFields is the part of a value's JSON that its Go type lacks, because another version of the
// program wrote it. It is empty, or a JSON object. A member that is a struct in Go is there too if it
// has unknown members itself.
//
// A struct keeps that part if it embeds a struct whose only field has this type: decoding sets the
// field, and encoding adds its members again.
type UnknownFields string

var unknownFieldsType = reflect.TypeFor[UnknownFields]()

// unknownIndex returns the index of the UnknownFields that the struct t embeds, or nil.
func unknownIndex(t reflect.Type) []int {
	for f := range t.Fields() {
		switch {
		case !f.Anonymous || f.Type.Kind() != reflect.Struct:
		case f.Type.NumField() == 1 && f.Type.Field(0).Type == unknownFieldsType:
			return []int{f.Index[0], 0}
		default:
			if inner := unknownIndex(f.Type); inner != nil {
				return append([]int{f.Index[0]}, inner...)
			}
		}
	}
	return nil
}

// planUnknown sets ti.known and ti.unknownAt, if the type is a struct or points to one.
func (ti *typeInfo) planUnknown() {
	if ti.known = knownFieldsOf(ti.typ, map[reflect.Type]knownFields{}); ti.known != nil {
		ti.unknownAt = unknownIndex(pointerTo(ti.typ).Elem())
		ti.marksOmitted = ti.unknownAt != nil
	}
}

// unknownField returns where *p keeps its unknown part, or nil if it keeps none.
func (ti *typeInfo) unknownField(p any) *UnknownFields {
	if ti.unknownAt == nil {
		return nil
	}

	v := reflect.Indirect(reflect.ValueOf(p).Elem())
	if !v.IsValid() {
		return nil
	}
	return (*UnknownFields)(v.FieldByIndex(ti.unknownAt).Addr().UnsafePointer())
}

// noteUnknown sets the unknown part of *p, which was decoded from data.
func (ti *typeInfo) noteUnknown(p any, data []byte) {
	if field := ti.unknownField(p); field != nil {
		*field = ti.known.unknownIn(data)
	}
}

// appendWithUnknown appends the JSON of *p with the unknown part that it keeps.
func (ti *typeInfo) appendWithUnknown(dst []byte, p any) ([]byte, error) {
	out, err := ti.appendJSON(dst, p)
	if field := ti.unknownField(p); field != nil && err == nil {
		out = append(out[:len(dst)], ti.known.merge(out[len(dst):], []byte(*field))...)
	}
	return out, err
}

// UnknownIn returns the part of a value's JSON that T lacks.
func (o Of[T]) UnknownIn(data []byte) UnknownFields {
	ti := o.lookup()
	if ti.known == nil {
		return ""
	}
	return ti.known.unknownIn(ti.withCurrentNames(data))
}

// knownFields has the members of a struct by their JSON names.
type knownFields map[string]knownField

type knownField struct {
	*userjson.Field

	inner knownFields // nil unless the member is a struct
}

func knownFieldsOf(t reflect.Type, seen map[reflect.Type]knownFields) knownFields {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if known := seen[t]; known != nil || !IsObject(t) {
		return known
	}

	known := knownFields{}
	seen[t] = known
	fields, _ := userjson.Fields(t)
	for i, f := range fields {
		known[f.Name] = knownField{&fields[i], knownFieldsOf(f.Type, seen)}
	}
	return known
}

// IsObject reports whether the JSON of a type is an object of its fields.
func IsObject(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !userjson.Marshals(reflect.PointerTo(t)) && !userjson.TakesAnyName(t)
}

// member looks a name up as encoding/json does.
func (k knownFields) member(name string) (f knownField, ok bool) {
	if f, ok := k[name]; ok {
		return f, true
	}
	for _, f := range k {
		if f.Matches(name) {
			return f, true
		}
	}
	return knownField{}, false
}

// unknownIn returns the unknown part of a JSON object.
func (k knownFields) unknownIn(object []byte) UnknownFields {
	members := membersOf(object)
	mayBeRenamed := false // see keepInStruct
	for _, f := range k {
		mayBeRenamed = mayBeRenamed || lacksField(members, f.Field)
	}

	var unknown []jsonMember
	for _, m := range members {
		if f, ok := k.member(m.name); ok {
			if f.inner == nil {
				continue
			}
			m.value = []byte(f.inner.unknownIn(m.value))
		} else if _, ok := k.member(m.fieldName()); ok || mayBeRenamed && string(m.value) == "null" {
			continue
		} else if mayBeRenamed && !m.isSet() {
			m = m.setAside()
		}
		if m.key != nil && len(m.value) > 0 {
			unknown = append(unknown, m)
		}
	}

	if unknown == nil {
		return ""
	}
	return UnknownFields(joinMembers(unknown, '{', '}'))
}

// merge returns a JSON object with an unknown part added.
func (k knownFields) merge(object, unknown []byte) []byte {
	if len(unknown) == 0 || len(object) == 0 || object[0] != '{' {
		return object
	}

	merged := membersOf(object)
	for _, m := range membersOf(unknown) {
		f, isKnown := k.member(m.name)
		if !isKnown {
			merged = append(merged, m)
		} else if i := indexOfName(merged, f.Name); i >= 0 {
			merged[i].value = f.inner.merge(merged[i].value, m.value)
		} else if f.Type.Kind() == reflect.Struct { // omitzero has omitted it, but it cannot be removed
			merged = append(merged, m)
		}
	}
	return joinMembers(merged, '{', '}')
}

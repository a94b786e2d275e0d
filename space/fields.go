package space

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// A field is a place in the entries of a space.
type field struct {
	name   string       // as the user wrote it
	path   string       // as the hub reads it; empty for the whole entry
	typ    reflect.Type // nil: any value may be there
	quoted bool         // it has the JSON option "string"

	orZero   bool   // where it is missing, Go reads the zero value
	foldCase bool   // Go reads it under a name in any case
	within   string // the path of a struct that must be there for orZero; empty if any may be missing

	beyondStructs bool // its name leads through a pointer, a map, a slice or an unknown type
}

// A fieldTable finds fields in the type of a space's entries.
type fieldTable struct {
	root  reflect.Type
	cache sync.Map // name → field; only those within structs, because their number is limited
}

// whole returns the field that is the whole entry.
func (t *fieldTable) whole() field { return field{typ: t.root, orZero: true, foldCase: true} }

func (t *fieldTable) find(name string) (f field, err error) {
	if cached, ok := t.cache.Load(name); ok {
		return cached.(field), nil
	}

	f = t.whole()
	parts := strings.Split(name, ".")
	if slices.Contains(parts, "") || strings.Contains(name, tuples.PathSeparator) || !utf8.ValidString(name) {
		return f, fmt.Errorf("%q is not the name of a field", name)
	}
	tries := len(parts) + maxSplits
	if f, err = f.descend(parts, &tries); err != nil {
		return f, err
	}

	if f.name = name; !f.beyondStructs {
		t.cache.Store(name, f)
	}
	return f, nil
}

// maxSplits limits how many other ways to split a name at its dots are tried.
const maxSplits = 1000

// descend returns the field to which the parts of a name lead. A key of a map or the JSON name of a member
// may have dots itself, so where a part leads nowhere, descend joins it with the next ones. Below a field
// of unknown type the hub does that.
func (f field) descend(parts []string, tries *int) (found field, err error) {
	if len(parts) == 0 {
		return f, nil
	}

	f.beyondStructs = f.beyondStructs || f.typ == nil || !isPlainStruct(f.typ)
	for n := 1; n <= len(parts) && (n == 1 || *tries > 0); n++ {
		*tries--
		inner, innerErr := f.child(strings.Join(parts[:n], "."))
		if innerErr == nil {
			if inner, innerErr = inner.descend(parts[n:], tries); innerErr == nil {
				return inner, nil
			}
		}
		err = cmp.Or(err, innerErr)
	}
	return f, err
}

// child returns a member or an element of a field.
func (f field) child(name string) (field, error) {
	t := f.typ
	for t != nil && t.Kind() == reflect.Pointer {
		t, f.orZero = t.Elem(), f.orZero && f.path == ""
	}

	switch {
	case t == reflect.TypeFor[Tuple]():
		f.orZero = false
		return f.element(name, nil)
	case t == reflect.TypeFor[json.RawMessage]():
		return f.inner(name, nil), nil
	case t != nil && userjson.TakesAnyName(t) && !userjson.Marshals(reflect.PointerTo(t)):
		return f.memberOrRest(name, t), nil
	case t == nil || t.Kind() == reflect.Interface || marshalsItself(t) && t != timeType:
		f.orZero = f.orZero && t == nil
		return f.inner(name, nil), nil
	case t.Kind() == reflect.Map:
		f.orZero, f.foldCase = false, false
		return f.inner(name, t.Elem()), nil
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		f.orZero = f.orZero && t.Kind() == reflect.Array
		return f.element(name, t.Elem())
	case isPlainStruct(t):
		return f.member(name, t)
	}
	return f, fmt.Errorf("a %v has no field %q", t, name)
}

func (f field) inner(name string, t reflect.Type) field {
	if f.path != "" {
		f.path += tuples.PathSeparator
	}
	if t != nil && t.Kind() == reflect.Interface {
		t, f.orZero = nil, false
	}
	f.path, f.typ, f.quoted = f.path+name, t, false
	return f
}

func (f field) element(position string, t reflect.Type) (field, error) {
	if n, err := strconv.Atoi(position); err != nil || n < 0 {
		return f, fmt.Errorf("the values of a %v are named by their positions, from 0, and not %q", f.typ, position)
	}
	return f.inner(position, t), nil
}

func (f field) member(name string, t reflect.Type) (field, error) {
	members, _ := userjson.Fields(t)
	if i := indexOfMember(members, name); i >= 0 {
		return f.structField(members, i), nil
	}

	names := make([]string, len(members))
	for i, m := range members {
		names[i] = goName(m)
	}
	return f, fmt.Errorf("%v has no field %q; it has %s", t, name, strings.Join(names, ", "))
}

// memberOrRest is member for a struct that keeps all other names in a field with the option "embed".
func (f field) memberOrRest(name string, t reflect.Type) field {
	members, _ := userjson.Fields(t)
	members = slices.DeleteFunc(slices.Clone(members), func(m userjson.Field) bool { return m.TakesRest })
	i := indexOfMember(members, name)
	if i < 0 {
		i = slices.IndexFunc(members, func(m userjson.Field) bool { return m.Matches(name) })
	}
	if i >= 0 {
		return f.structField(members, i)
	}

	f.orZero, f.foldCase = false, false // as in a map
	return f.inner(name, nil)
}

// indexOfMember returns the index of the member that has a name in Go, or else in JSON, or -1.
func indexOfMember(members []userjson.Field, name string) int {
	if i := slices.IndexFunc(members, func(m userjson.Field) bool { return goName(m) == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(members, func(m userjson.Field) bool { return m.Name == name })
}

// structField returns member i of a struct.
func (f field) structField(members []userjson.Field, i int) field {
	m := members[i]

	// Go reads a name in another case only if the tag allows that, and no other member has that name.
	f.foldCase = f.foldCase && !m.CaseStrict && !slices.ContainsFunc(members, func(other userjson.Field) bool {
		return other.Name != m.Name && strings.EqualFold(other.Name, m.Name)
	})
	if !f.orZero {
		f.within, f.orZero = f.path, true
	}
	f = f.inner(m.Name, m.Type)
	f.quoted = m.Quoted
	return f
}

func goName(m userjson.Field) string { return m.Path[strings.LastIndex(m.Path, ".")+1:] }

var timeType = reflect.TypeFor[time.Time]()

// embedsTime reports whether a type is time.Time, or a struct that embeds it, however deeply.
func embedsTime(t reflect.Type) bool {
	if t == timeType || t.Kind() != reflect.Struct {
		return t == timeType
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.Anonymous && indirect(f.Type) == timeType })
}

// isInstant reports whether a value with the given type and JSON is compared as a time. A type that embeds
// time.Time may write something else, such as a date.
func isInstant(t reflect.Type, text string) bool {
	return t == timeType || embedsTime(t) && text[0] == '"' && new(time.Time).UnmarshalJSON([]byte(text)) == nil
}

func marshalsItself(t reflect.Type) bool {
	return userjson.Marshals(reflect.PointerTo(t)) || userjson.TakesAnyName(t)
}

// isPlainStruct reports whether the JSON of a type is an object of its fields.
func isPlainStruct(t reflect.Type) bool { return t.Kind() == reflect.Struct && !marshalsItself(t) }

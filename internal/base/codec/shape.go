package codec

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/userjson"
)

// A shape says what a type takes of JSON, at every depth. It is nil if encoding/json reports all that the type cannot
// take, or if the type unmarshals itself and has no fields to compare with.
type shape struct {
	isStruct bool
	fields   []shapeField   // of a struct, in the order in which they are written
	byName   map[string]int // indices into fields
	dropped  []string       // names that the struct ignores on purpose
	decoder  reflect.Type   // the struct, if it unmarshals itself; see consumed.go

	elem     *shape // of a slice, array or map
	elemType reflect.Type
	isArray  bool
	length   int  // of an array, which ignores further elements
	intKeys  bool // of a map that reads its keys as integers, so that 01 would replace 1

	floatBits int // of a float, or of an interface, whose numbers are float64
}

type shapeField struct {
	userjson.Field

	former    []string
	shape     *shape
	takesNull bool // it may be omitted, and null has the same effect; see nullmark.go
}

// shapePlanner builds the shape of a type.
type shapePlanner struct {
	planned     map[reflect.Type]*shape
	hasFormer   bool
	mayLookZero bool
	mayOmit     bool
	hasDecoders bool
	hasOneofs   bool
	faults      []error
}

// planShape sets ti.shape and what follows from it. It returns the faults of the type's tags.
func (ti *typeInfo) planShape() error {
	p := shapePlanner{planned: map[reflect.Type]*shape{}}
	ti.shape = p.plan(ti.typ)
	ti.hasFormerNames, ti.needsSetMarks, ti.mayOmit, ti.hasOneofs = p.hasFormer, p.mayLookZero, p.mayOmit || p.hasOneofs, p.hasOneofs
	ti.hasDecoders = p.hasDecoders
	return errors.Join(p.faults...)
}

func (p *shapePlanner) plan(t reflect.Type) *shape {
	if s, ok := p.planned[t]; ok {
		return s
	}
	p.planned[t] = nil
	if userjson.TakesAnyName(t) {
		return nil
	}

	s := &shape{}
	if t.Kind() != reflect.Pointer && userjson.Unmarshals(reflect.PointerTo(t)) {
		if t.Kind() != reflect.Struct || len(userjson.FieldsInOrder(t)) == 0 {
			return nil
		}
		s.decoder, p.hasDecoders = t, true
	}

	switch t.Kind() {
	case reflect.Pointer:
		delete(p.planned, t) // a field of the target may have this type, and must get the target's shape
		if t.Elem().Kind() == reflect.Pointer && t.Name() != "" {
			return nil // it may point to itself
		}
		s = p.plan(t.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		p.planned[t] = s // t may contain itself
		if s.elemType, s.isArray = t.Elem(), t.Kind() == reflect.Array; s.isArray {
			s.length = t.Len()
		}
		s.intKeys = t.Kind() == reflect.Map && isPlainInteger(t.Key())
		if s.elem = p.plan(t.Elem()); s.elem == nil && !s.isArray && !s.intKeys {
			s = nil
		}
	case reflect.Float32:
		s.floatBits = 32
	case reflect.Float64, reflect.Interface:
		if cases := casesOf(t); cases != nil {
			p.planned[t] = s
			p.planOneof(s, cases)
		} else {
			s.floatBits = 64
		}
	case reflect.Struct:
		p.planned[t] = s
		p.planStruct(s, t)
	default:
		return nil
	}

	p.planned[t] = s
	return s
}

func (p *shapePlanner) planStruct(s *shape, t reflect.Type) {
	noteOneofs(t)
	s.isStruct, s.byName = true, map[string]int{}
	for i, f := range userjson.FieldsInOrder(t) {
		s.byName[f.Name] = i
		p.mayLookZero = p.mayLookZero || mayLookZero(f.Type)
		p.mayOmit = p.mayOmit || f.MayOmit || t.Field(f.Index[0]).Anonymous // an embedded pointer may be nil
		s.fields = append(s.fields, shapeField{Field: f, shape: p.plan(f.Type), takesNull: s.decoder == nil && takesNull(t, &f)})
	}
	p.readTags(s, t, t, nil)
}

// planOneof makes s the shape of a struct that has the fields of all cases.
func (p *shapePlanner) planOneof(s *shape, cases []reflect.Type) {
	p.hasOneofs, s.isStruct, s.byName = true, true, map[string]int{}
	for _, c := range cases {
		for _, f := range userjson.FieldsInOrder(c) {
			s.byName[f.Name] = len(s.fields)
			s.fields = append(s.fields, shapeField{Field: f, shape: p.plan(f.Type)})
		}
	}
}

// readTags reads the tags of the struct t, which is outer or is embedded in it at index.
func (p *shapePlanner) readTags(s *shape, outer, t reflect.Type, index []int) {
	for f := range t.Fields() {
		at := slices.Concat(index, f.Index)
		field := slices.IndexFunc(s.fields, func(x shapeField) bool { return slices.Equal(x.Index, at) })
		isInlined := slices.ContainsFunc(s.fields, func(x shapeField) bool { return len(x.Index) > len(at) && slices.Equal(x.Index[:len(at)], at) })
		if isInlined {
			p.readTags(s, outer, pointerTo(f.Type).Elem(), at)
		}

		tag := f.Tag.Get("distgear")
		if tag == "" {
			continue
		}
		for option := range strings.SplitSeq(tag, ",") {
			if err := s.addOption(option, field); err != nil {
				p.faults = append(p.faults, fmt.Errorf("codec: the tag distgear:%q of %s.%s %w", tag, outer, f.Name, err))
			}
			p.hasFormer = p.hasFormer || strings.HasPrefix(option, "was=")
		}
	}
}

// addOption applies one option of a field's tag. field is -1 for a field that JSON does not have.
func (s *shape) addOption(option string, field int) error {
	key, name, _ := strings.Cut(option, "=")
	switch {
	case name == "" || key != "was" && key != "dropped":
		return errors.New("is not understood: want was=NAME or dropped=NAME, with commas between several")
	case s.field(name) != nil || s.formerField(name) != nil || containsFold(s.dropped, name):
		return fmt.Errorf("names %s, which the struct has already: a stored name can stand for only one field", name)
	case key == "dropped":
		s.dropped = append(s.dropped, name)
	case field < 0:
		return errors.New("is on a field that is not stored under a name: put it on the field that has replaced the former one")
	default:
		s.fields[field].former = append(s.fields[field].former, name)
	}
	return nil
}

// field looks a name up as encoding/json does.
func (s *shape) field(name string) *shapeField {
	if i, ok := s.byName[name]; ok {
		return &s.fields[i]
	}
	for i := range s.fields {
		if s.fields[i].Matches(name) {
			return &s.fields[i]
		}
	}
	return nil
}

// indexAt returns the index of the field that has exactly the name of the member at a cursor.
func (s *shape) indexAt(c *cursor) (index int, ok bool) {
	if index, ok = s.byName[string(c.rawName())]; !ok {
		index, ok = s.byName[c.name()]
	}
	return index, ok
}

// formerField returns the field that once had a name, or nil.
func (s *shape) formerField(name string) *shapeField {
	for i := range s.fields {
		if containsFold(s.fields[i].former, name) {
			return &s.fields[i]
		}
	}
	return nil
}

// drops reports whether the struct ignores a name on purpose.
func (s *shape) drops(name string) bool {
	return containsFold(s.dropped, name) || slices.Contains(s.dropped, "*")
}

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// knowsAll reports whether the JSON value at b[i:] has only names that are spelt exactly as those of the shape, and
// no element or digit too many. If so, it also returns the end of the value. It does not allocate.
func (s *shape) knowsAll(b []byte, i, depth int) (end int, ok bool) {
	if i = skipSpace(b, i); s != nil && s.floatBits != 0 {
		end = skipValue(b, i)
		return end, roundedNumber(b[i:end], s.floatBits) == nil
	}
	if s == nil || i >= len(b) || b[i] != '{' && b[i] != '[' {
		return skipValue(b, i), true
	}
	if depth > maxDepth {
		return 0, false
	}

	c := cursor{b: b, i: i, isObject: b[i] == '{'}
	for expected := 0; c.next(); expected++ {
		inner := s.elem
		if s.isStruct {
			// Most values have the fields in their order, which saves the lookup.
			if name := c.rawName(); expected >= len(s.fields) || s.fields[expected].Name != string(name) {
				if expected, ok = s.byName[string(name)]; !ok {
					return 0, false
				}
			}
			inner = s.fields[expected].shape
		} else if s.isArray && expected >= s.length || s.intKeys && c.isObject && hasPadding(c.rawName()) {
			return 0, false
		}
		if c.i, ok = inner.knowsAll(b, c.i, depth+1); !ok {
			return 0, false
		}
	}
	return c.i, true
}

func isPlainInteger(t reflect.Type) bool {
	return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr && !userjson.Unmarshals(reflect.PointerTo(t))
}

// hasPadding reports whether the text of an integer begins with a sign or a zero that the integer does not keep.
func hasPadding(text []byte) bool {
	return len(text) > 1 && (text[0] == '0' || text[0] == '+' || text[0] == '-' && text[1] == '0')
}

// Describe returns the name of T and the names, types and tags of its fields, at every depth.
func (o Of[T]) Describe() string {
	var b strings.Builder
	describe(&b, o.lookup().typ, map[reflect.Type]bool{})
	return b.String()
}

func describe(b *strings.Builder, t reflect.Type, seen map[reflect.Type]bool) {
	b.WriteString(t.String() + " " + t.Kind().String() + "{")
	defer b.WriteString("}")
	if seen[t] {
		return
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		describe(b, t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			b.WriteString(f.Name + " " + string(f.Tag) + " ")
			describe(b, f.Type, seen)
		}
	}
}

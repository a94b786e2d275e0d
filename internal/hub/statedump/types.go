package statedump

// This file keeps what both directions need to know about each type of the catalogue.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

// mostFields bounds the work on all layouts, since a few nested types can have billions of fields.
const mostFields = 2_000_000

// types is a catalogue with what is derived from it.
type types struct {
	catalogue.Catalogue
	known  map[*catalogue.Type]*storedType
	fields int
}

// A storedType is a type. Each name has one, apart from the arrays that the catalogue lacks.
type storedType struct {
	*catalogue.Type
	types *types

	element *storedType // without arrays
	count   uint64      // of those elements

	// An interface holds a value of the type in place of its pointer, or has nothing to hold.
	isPointerShaped, isSizeless bool

	// These are filled when they are needed.
	knownLayout *layout
	knownElem   *storedType
}

// A layout is the stored form of the objects whose elements have one type.
type layout struct {
	*catalogue.Form
	top *field
}

// A field is a node of a form that has a type.
type field struct {
	*catalogue.Node
	declared *storedType
	fields   []*field // those with stored bytes: no locks, and none that each copy has for itself
	isTime   bool     // its fields are wall, ext and loc
}

func (ts *types) add(entry string) {
	if !ts.Add(entry) {
		fail("the catalogue has an entry that is malformed, out of order or of a later release; leave the catalogue as it is, or upgrade the hub")
	}
}

func (ts *types) fact(subject catalogue.Subject, name string) string {
	return ts.FactAt(ts.Number(subject, name)).Value
}

// of returns nil for nil.
func (ts *types) of(t *catalogue.Type) *storedType {
	if known := ts.known[t]; known != nil || t == nil {
		return known
	}
	if ts.known == nil {
		ts.known = map[*catalogue.Type]*storedType{}
	}

	held := ts.fact(catalogue.Needed, t.Name)
	s := &storedType{Type: t, types: ts, count: 1, isPointerShaped: held == "a single pointer", isSizeless: held == "a value without size"}
	s.element, ts.known[t] = s, s
	if t.Kind == catalogue.Array {
		s.becomeArrayOf(ts.of(ts.Type(t.Elem)))
	}
	return s
}

func (t *storedType) becomeArrayOf(elem *storedType) {
	if float64(t.Size)*float64(elem.count) > mostObject {
		fail("the type %.200s is too large", t.Name)
	}
	t.knownElem, t.element, t.count = elem, elem.element, t.Size*elem.count
	t.isSizeless = t.isSizeless || elem.isSizeless || t.count == 0
}

// defined returns the type with a name, which the catalogue must have.
func (ts *types) defined(name string) *storedType {
	t := ts.of(ts.Type(name))
	if t == nil {
		fail("the catalogue has no type %.200q", name)
	}
	return t
}

// numbered returns the type with a number, which the catalogue must have.
func (ts *types) numbered(number uint64) *storedType {
	t := ts.of(ts.TypeAt(number))
	if t == nil {
		fail("the catalogue has no type with the number %d", number)
	}
	return t
}

// named returns a type, or nil. Copies need not define an array that only a pointer or a slice leads to, so it
// makes that from its name.
func (ts *types) named(name string) *storedType {
	if t := ts.Type(name); t != nil || !strings.HasPrefix(name, "[") || strings.Count(name, "[") > mostDepth {
		return ts.of(t)
	}

	digits, rest, _ := strings.Cut(name[1:], "]")
	length, err := strconv.ParseUint(digits, 10, 64)
	elem := ts.named(rest)
	if err != nil || elem == nil {
		return nil
	}
	t := &storedType{types: ts, Type: &catalogue.Type{Definition: catalogue.Definition{Name: name, Kind: catalogue.Array, Size: length, Elem: rest}}}
	t.becomeArrayOf(elem)
	return t
}

// elem returns the type of the elements or of the target, or nil if the state has never had such a value.
func (t *storedType) elem() *storedType {
	if t.knownElem == nil {
		t.knownElem = t.types.named(t.Elem)
	}
	return t.knownElem
}

func (t *storedType) isByte() bool {
	return t.Kind == catalogue.Uint && t.Size == 1 && t.Name == "uint8"
}

// layout returns that of the type's elements.
func (t *storedType) layout() *layout {
	e := t.element
	if e.knownLayout == nil {
		if t.types.measure(e, nil) > mostObject {
			fail("the type %.200s is too large", t.Name)
		}
		form := e.Form()
		e.knownLayout = &layout{form, t.types.newField(form.Top)}
	}
	return e.knownLayout
}

// measure returns roughly the bytes of a type, and counts its fields.
func (ts *types) measure(t *storedType, within []*storedType) (size float64) {
	if ts.fields += 1 + len(within); ts.fields > mostFields {
		fail("the types have too many fields")
	}
	if t == nil || slices.Contains(within, t.element) {
		return 0
	}

	for _, f := range t.element.Fields {
		size += ts.measure(ts.of(ts.Type(f.Type)), append(within, t.element))
	}
	return max(size, 1) * float64(t.count)
}

func (ts *types) newField(n *catalogue.Node) *field {
	f := &field{Node: n, declared: ts.of(n.Declared)}
	for _, inner := range n.Fields {
		if inner.Type == nil || inner.Len == 0 {
			continue
		}
		if made := ts.newField(inner); made.Size > 0 || len(made.fields) > 0 {
			f.fields = append(f.fields, made)
		}
	}

	f.isTime = n.Type.Name == "time.Time" && len(f.fields) == 3 &&
		f.fields[0].is("wall", catalogue.Uint) && f.fields[1].is("ext", catalogue.Int) && f.fields[2].is("loc", catalogue.Pointer)
	return f
}

func (f *field) is(name string, kind catalogue.Kind) bool {
	return f.Name == name && f.declared.Kind == kind && f.Size == wordSize
}

// wordInInterface returns the type of the single pointer that a pointer-shaped type consists of, or nil if each copy has
// that for itself.
func (t *storedType) wordInInterface() *storedType {
	f := t.layout().top
	for f.Type.Kind == catalogue.Struct && len(f.fields) > 0 {
		f = f.fields[0]
	}
	if f.Size == 0 {
		return nil
	}
	return f.declared.element
}

// A spot is a value within an object, a key, an element or the value of a channel.
type spot struct {
	*field
	typ   *storedType // may be an array of the field's values
	index uint64      // among the field's values
}

// start returns the first value of a memory whose elements are those of t.
func (t *storedType) start() spot { return spot{t.layout().top, t, 0} }

// after returns the value that follows s in a row, at a distance.
func (s spot) after(distance uint64) spot {
	return spot{s.field, s.typ, s.index + distance*s.typ.count}
}

// first returns the first element of an array.
func (s spot) first() spot { return spot{s.field, s.typ.elem(), s.index} }

// member returns a field of a struct.
func (s spot) member(f *field) spot { return spot{f, f.declared, s.index * f.Len} }

package storedform

// This file derives from the catalogue what a reader needs to know about each type.

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	// MostObject is the size in bytes of the largest object that a hub takes from a copy.
	MostObject = 64 << 30

	// mostBrackets bounds the nesting of an array that is known only by its name.
	mostBrackets = 250
)

// Types is a catalogue with what is derived from it. All entries must be added before the first type is used.
type Types struct {
	catalogue.Catalogue

	// MostFields bounds the work on all layouts, since a few nested types can have billions of fields.
	MostFields int

	// Work counts the fields that were laid out and the changes that were decoded. A caller may count its own work here too.
	Work int

	defined []*Type          // by number
	arrays  map[string]*Type // that the catalogue lacks
	fields  int
}

// A Type is a stored type. Each name has one, so types are compared with ==.
type Type struct {
	catalogue.Definition
	Number uint64 // 0 for an array that the catalogue lacks

	Element *Type  // the type without its arrays
	Count   uint64 // of those elements

	// An interface holds a value of the type in place of its pointer, or has nothing to hold.
	IsPointerShaped, IsSizeless bool

	types *Types

	// These are filled when they are needed.
	form *catalogue.Form
	elem *Type
}

// Fact returns the value of a fact, or "".
func (ts *Types) Fact(subject catalogue.Subject, name string) string {
	return ts.FactAt(ts.Number(subject, name)).Value
}

// Defined returns the type with a name if the catalogue defines it, and otherwise nil.
func (ts *Types) Defined(name string) *Type { return ts.Of(ts.Type(name)) }

// Numbered returns the type with a number, or nil.
func (ts *Types) Numbered(number uint64) *Type { return ts.Of(ts.TypeAt(number)) }

// Of returns nil for nil, and for an array that no object has room for.
func (ts *Types) Of(t *catalogue.Type) *Type {
	if t == nil {
		return nil
	}
	if missing := int(t.Number) + 1 - len(ts.defined); missing > 0 {
		ts.defined = append(ts.defined, make([]*Type, missing)...)
	}
	if ts.defined[t.Number] == nil {
		made := ts.newType(t.Definition, t.Number)
		ts.defined[t.Number] = made
	}
	return ts.defined[t.Number]
}

// Named returns a type, or nil. Copies need not define an array that only a pointer or a slice leads to, so it makes
// that from its name.
func (ts *Types) Named(name string) *Type {
	if t := ts.Type(name); t != nil || !strings.HasPrefix(name, "[") || strings.Count(name, "[") > mostBrackets {
		return ts.Of(t)
	}
	if known := ts.arrays[name]; known != nil {
		return known
	}

	digits, elem, _ := strings.Cut(name[1:], "]")
	length, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return nil
	}
	if ts.arrays == nil {
		ts.arrays = map[string]*Type{}
	}
	ts.arrays[name] = ts.newType(catalogue.Definition{Name: name, Kind: catalogue.Array, Size: length, Elem: elem}, 0)
	return ts.arrays[name]
}

// PointerTo returns a new type for the pointers to a type, which the catalogue need not have. It has no Form.
func (ts *Types) PointerTo(name string) *Type {
	return ts.newType(catalogue.Definition{Name: "*" + name, Kind: catalogue.Pointer, Elem: name}, 0)
}

func (ts *Types) newType(d catalogue.Definition, number uint64) *Type {
	held := ts.Fact(catalogue.Needed, d.Name)
	t := &Type{Definition: d, Number: number, Count: 1, IsPointerShaped: held == "a single pointer", IsSizeless: held == "a value without size", types: ts}
	if t.Element = t; d.Kind != catalogue.Array {
		return t
	}

	elem := t.ElemType()
	if elem == nil || float64(d.Size)*float64(elem.Count) > MostObject {
		return nil
	}
	t.Element, t.Count = elem.Element, d.Size*elem.Count
	t.IsSizeless = t.IsSizeless || elem.IsSizeless || t.Count == 0
	return t
}

// ElemType returns the type of the elements or of the target, or nil if the state has never had such a value.
func (t *Type) ElemType() *Type {
	if t.elem == nil {
		t.elem = t.types.Named(t.Elem)
	}
	return t.elem
}

// KeyType returns the type of a map's keys, or nil if the state has never had such a value.
func (t *Type) KeyType() *Type { return t.types.Named(t.Key) }

// IsByte reports whether the type is uint8, whose rows are written as texts.
func (t *Type) IsByte() bool { return t.Kind == catalogue.Uint && t.Size == 1 && t.Name == "uint8" }

// IsPlain reports whether the memory of a kind has only numbers, at the offsets that Go gives them.
func IsPlain(k catalogue.Kind) bool { return catalogue.Bool <= k && k <= catalogue.Complex }

// IsIntegerOrBool reports whether the type is one of those.
func (t *Type) IsIntegerOrBool() bool { return catalogue.Bool <= t.Kind && t.Kind <= catalogue.Uint }

// IsClosure reports whether the type is one that functions point to. Its first field is the code.
func (t *Type) IsClosure() bool {
	return t.Name == catalogue.FuncValue || strings.HasPrefix(t.Name, "closure{")
}

// IsWidened reports whether a build may have widened one of two types to the other. An object then has the width of its
// maker, whatever the field that leads to it says.
func IsWidened(a, b string) bool {
	_, isWider := catalogue.Widen(a, b)
	_, isNarrower := catalogue.Widen(b, a)
	return isWider || isNarrower
}

// Form returns the layout of the objects whose elements are those of the type.
func (t *Type) Form() *catalogue.Form {
	e := t.Element
	if e.form == nil {
		defined := t.types.TypeAt(e.Number)
		if t.types.measure(defined, nil) > MostObject {
			panic(Faultf("the type %.200s is too large", t.Name))
		}
		e.form = defined.Form()
	}
	return e.form
}

// measure returns roughly the bytes of a type, and counts its fields before a form is made of them.
func (ts *Types) measure(defined *catalogue.Type, within []*Type) (size float64) {
	ts.Work += 1 + len(within)
	if ts.fields += 1 + len(within); ts.fields > ts.MostFields {
		panic(Faultf("a type of the state has too many fields"))
	}
	if defined == nil {
		return 0
	}

	t := ts.Of(defined)
	if t == nil {
		return MostObject + 1
	}
	if slices.Contains(within, t.Element) {
		return 0
	}
	for _, f := range t.Element.Fields {
		size += ts.measure(ts.Type(f.Type), append(within, t.Element))
	}
	return max(size, 1) * float64(t.Count)
}

// WordInInterface returns the type of the single pointer that a pointer-shaped type consists of, or nil if each copy has
// that for itself.
func (t *Type) WordInInterface() *Type {
	for _, n := range t.Form().Nodes {
		if n.Size*n.Count > 0 {
			return t.types.Of(n.Type)
		}
	}
	return nil
}

// A Spot is where a value lies within an object, a key, an element or the value of a channel.
type Spot struct {
	Node  *catalogue.Node
	Type  *Type  // may be an array of the node's values
	Index uint64 // among the node's values
	Skew  uint64 // bytes from there on: package unsafe can point into a number, and give it another type
}

// Start returns the first value of a memory whose elements are those of t.
func (t *Type) Start() Spot { return Spot{Node: t.Form().Top, Type: t} }

// After returns the value that follows s in a row, at a distance.
func (s Spot) After(distance uint64) Spot {
	if element := s.Type.Element; element.Kind.IsNumber() {
		s.Skew += distance * s.Type.Count * element.Size // the node may have numbers of another size
	} else {
		s.Index += distance * s.Type.Count
	}
	return s
}

// First returns the first element of an array.
func (s Spot) First() Spot {
	s.Type = s.Type.ElemType()
	return s
}

// Member returns a shared field of a struct.
func (s Spot) Member(field *catalogue.Node) Spot {
	return Spot{Node: field, Type: s.Type.types.Of(field.Declared), Index: s.Index * field.Len}
}

// Members yields the fields of a struct that have stored bytes: no locks, and none that each copy has for itself.
func (s Spot) Members() iter.Seq[Spot] {
	return func(yield func(Spot) bool) {
		for _, field := range s.Node.Fields {
			if hasBytes(field) && !yield(s.Member(field)) {
				return
			}
		}
	}
}

func hasBytes(n *catalogue.Node) bool {
	return n.Len > 0 && (n.Size > 0 || slices.ContainsFunc(n.Fields, hasBytes))
}

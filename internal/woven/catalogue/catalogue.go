// Package catalogue describes the state of a server's copies in terms that outlast a build.
//
// The hub keeps a list of entries for each state, which only grows. All who read that list derive the same
// numbers for types, and the same places for fields, and no later entry changes one.
//
//	var c catalogue.Catalogue
//	c.Add(entry)
//	form := c.TypeAt(number).Form()
//	place := form.Top.Fields[0].Place(elements, index)
//
// # The stored form
//
// The records are those of package protocol, and name a type by its Number. Numbers are little-endian.
//
//   - The shape of memory is its class, its size, the type of its elements, their number, and a Bool that is set for a
//     slice or an array. That type is no array. Numbers have the class Array, and all else Growing.
//   - The shape of a channel has, behind class and size, the type of its values and its capacity.
//   - The entries of a map name the map's type. A key, an element and a channel's value are each laid out like
//     memory, with the type and the number that Elements returns.
//   - The offset of a change is a place: see Node.Place. What no change has set is zero.
//   - A string is a ChangeText, or a ChangeString with a pointer to bytes. A slice is a ChangePointer, and at 8 and 16
//     its length and capacity. An interface is a ChangeString: a pointer, and its type or 0. That pointer is the value
//     if the type is, or only wraps, a pointer, map, channel or function, and otherwise leads to the value.
//   - A pointer is ToImage with 0 for nil or 1 for a value without size; ToObject with an address, see Node.Address;
//     ToOwn with the number of a Variable or a Function; or ToType. An ownership token is named by an address too.
//   - A number keeps the width that the state first had for it. One that does not fit lies apart: see WideKey.
//   - A function points to a FuncValue, or to a struct "closure{…}" with its variables. The first field is the code.
//
// The package imports nothing, because it is also compiled into woven programs, below package sync.
package catalogue

// Kind is the kind of a type. The numbers are stored.
type Kind uint8

// The kinds.
const (
	Bool Kind = iota + 1
	Int
	Uint
	Float
	Complex
	Counter // the four bytes of a wait group
	Tickets // the eight bytes of a condition
	String
	Slice
	Interface
	Pointer
	Map
	Chan
	Func
	Weak // a pointer that only its maker can use
	Lock // nothing of it is stored
	Array
	Struct
)

// IsNumber reports whether values of the kind are stored as their bytes.
func (k Kind) IsNumber() bool { return Bool <= k && k <= Tickets }

// hasSize reports whether Go has a number of the kind with that many bytes.
func (k Kind) hasSize(size uint64) bool {
	switch k {
	case Bool:
		return size == 1
	case Float:
		return size == 4 || size == 8
	case Complex:
		return size == 8 || size == 16
	case Counter:
		return size == 4
	case Tickets:
		return size == 8
	default:
		return size == 1 || size == 2 || size == 4 || size == 8
	}
}

// FuncValue is the name of the struct that a stored function without variables points to.
const FuncValue = "func value"

// A Definition is a type as one build has it. It refers to other types by their names, which are as Go prints
// them, but with whole import paths. Those that lie within its values must have been defined before.
type Definition struct {
	Name      string
	Kind      Kind
	Size      uint64 // the bytes of a number, or the length of an array
	Key, Elem string // Elem of a function is its signature
	Foreign   bool   // another module than the program's declares it
	Fields    []Field

	// IsCut is set for a struct of the standard library that the build makes usable without the fields that it does not
	// share, so that it may lack stored ones. It is not stored.
	IsCut bool

	// IsReleased is set if the user cannot edit the type, because it comes with a version of another module or of Go.
	// Unlike Foreign, it does not depend on the roots. It is not stored.
	IsReleased bool
}

// A Field is a field of a struct that has a name and a size.
type Field struct {
	Name string
	Type string // empty if each copy has its own
}

// A Type is the first Definition of a name, with the fields that later ones have added.
type Type struct {
	Definition

	Number uint64

	catalogue *Catalogue
	births    []uint64 // for each field, the number of the entry that has added it
}

// Subject says what a Fact is about. The numbers are stored.
type Subject uint8

// The subjects, and the Value that each has.
const (
	ofType   Subject = iota // the entry is a Definition
	Root                    // its type
	Variable                // the state points to what this package-level variable does; the type of an error, if known
	Function                // the name has its signature, and the variables of a closure; none
	Needed                  // a type that no field announces; how an interface holds it
	KeyType                 // the names of the fields by which keys differ
	Pinned                  // a type whose bytes have a second meaning; a digest of its layout
	Build                   // one that has joined; none. It may also be a note: see Topic
	Dropped                 // a field or root that a build has joined without; its type
	Leading                 // a struct at whose start a pointer without a type points; its first field
	Outgrown                // a number, a space and a Widening; its Owner. The first release refuses it, as it must
)

// A Fact is something that the state relies on. The first with its Subject and Name counts.
type Fact struct {
	Subject     Subject
	Name, Value string
}

// firstNumber is that of the first entry. The hub takes smaller numbers for the steps of a derived type.
const firstNumber = 32

// A Catalogue is what a list of entries says. The zero value is empty.
type Catalogue struct {
	Types []*Type
	Facts []Fact

	// Growth counts the fields that were added to known types. A Form is complete as long as it stays the same.
	Growth int

	entries  map[string]bool
	numbered []any           // a *Type, a Fact or nil for each entry
	numbers  map[Fact]uint64 // by subject and name
}

// Add takes the next entry, and ignores one that it has had. It reports false for one that is malformed, or of a
// later release.
func (c *Catalogue) Add(entry string) bool {
	if c.entries[entry] {
		return true
	}
	if c.entries == nil {
		c.entries, c.numbers = map[string]bool{}, map[Fact]uint64{}
	}
	c.entries[entry], c.numbered = true, append(c.numbered, nil)

	r := &reader{rest: entry}
	switch subject := r.number(); {
	case subject > uint64(Outgrown):
		return false
	case subject == uint64(ofType):
		d := r.definition()
		return r.isDone() && c.define(&d)
	default:
		f := Fact{Subject(subject), r.text(), r.text()}
		if r.isDone() && c.Number(f.Subject, f.Name) == 0 {
			c.Facts = append(c.Facts, f)
			c.assignNumber(f.Subject, f.Name, f)
		}
		return r.isDone()
	}
}

func (c *Catalogue) latestNumber() uint64 { return firstNumber + uint64(len(c.numbered)-1) }

func (c *Catalogue) assignNumber(subject Subject, name string, meaning any) {
	c.numbered[len(c.numbered)-1], c.numbers[Fact{Subject: subject, Name: name}] = meaning, c.latestNumber()
}

func (c *Catalogue) define(d *Definition) bool {
	if !c.isValid(d) {
		return false
	}

	t := c.Type(d.Name)
	if t == nil {
		t = &Type{Definition: *d, Number: c.latestNumber(), catalogue: c}
		t.Fields, c.Types = nil, append(c.Types, t)
		c.assignNumber(ofType, d.Name, t)
	}

	// Two builds may define one type at the same moment. What contradicts the first has no effect.
	for _, f := range d.Fields {
		if t.Kind == Struct && t.find(f) < 0 {
			t.Fields, t.births = append(t.Fields, f), append(t.births, c.latestNumber())
			if t.Number != c.latestNumber() {
				c.Growth++
			}
		}
	}
	return true
}

func (c *Catalogue) isValid(d *Definition) bool {
	for _, f := range d.Fields {
		if f.Type != "" && c.Type(f.Type) == nil {
			return false
		}
	}
	if d.Kind.IsNumber() && !d.Kind.hasSize(d.Size) {
		return false
	}
	return d.Name != "" && Bool <= d.Kind && d.Kind <= Struct && (d.Kind != Array || c.Type(d.Elem) != nil)
}

// find returns the index of a field's namesake, or -1. An own field and a shared one are never the same.
func (d *Definition) find(f Field) int {
	for i, other := range d.Fields {
		if other.Name == f.Name && (other.Type == "") == (f.Type == "") {
			return i
		}
	}
	return -1
}

// Shares reports whether the type has a field of this name that is no copy's own.
func (d *Definition) Shares(field string) bool { return d.find(Field{field, "any"}) >= 0 }

// Has reports whether the catalogue has had an entry.
func (c *Catalogue) Has(entry string) bool { return c.entries[entry] }

// Number returns the number of a fact, or 0.
func (c *Catalogue) Number(subject Subject, name string) uint64 {
	return c.numbers[Fact{Subject: subject, Name: name}]
}

// Type returns the type with a name, or nil.
func (c *Catalogue) Type(name string) *Type { return c.TypeAt(c.Number(ofType, name)) }

// TypeAt returns the type with a number, or nil.
func (c *Catalogue) TypeAt(number uint64) *Type {
	t, _ := c.at(number).(*Type)
	return t
}

// FactAt returns the fact with a number, or the zero value.
func (c *Catalogue) FactAt(number uint64) Fact {
	f, _ := c.at(number).(Fact)
	return f
}

func (c *Catalogue) at(number uint64) any {
	if i := number - firstNumber; i < uint64(len(c.numbered)) {
		return c.numbered[i]
	}
	return nil
}

// Holds reports whether the values of one type are, or have within them, values of another.
func (c *Catalogue) Holds(outer, inner string) bool {
	t := c.Type(outer)
	if t == nil {
		return false
	}
	for _, n := range t.Form().Nodes {
		if n.Type != nil && n.Type.Name == inner {
			return true
		}
	}
	return false
}

// Elements looks through arrays, and returns what the type consists of.
func (t *Type) Elements() (element *Type, count uint64) {
	for count = 1; t.Kind == Array; t = t.catalogue.Type(t.Elem) {
		count *= t.Size
	}
	return t, count
}

package catalogue

// This file lets a build have wider numbers than the state.
//
// Nothing stored is rewritten, and builds with the narrow type go on running. So the wider build writes a number in
// its stored width as long as it fits. Before it writes one that does not, it states a fact Outgrown, which ends all
// builds that would cut the number. It then writes that number whole, and apart from its place: see WideKey.

// A Number is the kind and the size of an integer or a floating-point number. The zero value is neither.
type Number struct {
	Kind Kind
	Size uint64
}

// numberNamed knows the predeclared types.
func numberNamed(name string) Number {
	switch name {
	case "int":
		return Number{Int, wordSize}
	case "uint":
		return Number{Uint, wordSize}
	}

	for _, kind := range [...]Kind{Int, Uint, Float} {
		for size := uint64(1); size <= wordSize; size *= 2 {
			if n := (Number{kind, size}); n.String() == name {
				return n
			}
		}
	}
	return Number{}
}

func (n Number) String() string { return kindNames[n.Kind] + decimal(8*n.Size) }

// Holds reports whether n can have every value of another number.
func (n Number) Holds(other Number) bool {
	isNumber := Int <= n.Kind && n.Kind <= Float
	return isNumber && (n.Kind == other.Kind && n.Size >= other.Size || n.Kind == Int && other.Kind == Uint && n.Size > other.Size)
}

// AsNumber returns the kind and the size of a type.
func (d *Definition) AsNumber() Number { return Number{d.Kind, d.Size} }

// A Widening is a field, a root or a named type whose numbers are wider in this build than in the state.
type Widening struct {
	Name  string
	Owner string // the type whose definition has it; empty for a root

	Stored, Own string // the names of the numbers' types

	// IsIndirect is set if the numbers may be objects of their own, to which pointers or slices lead.
	IsIndirect bool

	// IsInMap is set if they lie in the elements of a map, or behind those.
	IsInMap bool

	storedType string // the whole
}

// Widen compares the stored name of a type with another, and reports whether that has wider numbers and differs in
// nothing else. The numbers may lie in maps, then behind one slice or pointer, and then in arrays.
func Widen(stored, own string) (w Widening, isWider bool) {
	w.storedType = stored
	for hasPrefix(stored, "map[") {
		length := endOfBrackets(stored)
		if !hasPrefix(own, stored[:length]) {
			return w, false
		}
		stored, own, w.IsInMap = stored[length:], own[length:], true
	}

	for hasPrefix(stored, "[") || hasPrefix(stored, "*") {
		step := stored[:1]
		if step == "[" {
			step = stored[:endOfBrackets(stored)]
		}
		if !hasPrefix(own, step) || w.IsIndirect && (step == "*" || step == "[]") {
			return w, false
		}
		stored, own, w.IsIndirect = stored[len(step):], own[len(step):], true
	}

	// A row of bytes is seldom one of numbers, and Go allocates other rows as bytes too.
	if w.Stored, w.Own = stored, own; w.IsIndirect && stored == "uint8" {
		return w, false
	}
	if !w.IsIndirect {
		w.Stored, w.Own = withinAtomic(stored, own)
	}
	return w, stored != own && numberNamed(w.Own).Holds(numberNamed(w.Stored))
}

// withinAtomic returns the numbers of two atomic types, and any other names as they are.
func withinAtomic(stored, own string) (storedNumber, ownNumber string) {
	numbers := map[string]string{"sync/atomic.Int32": "int32", "sync/atomic.Int64": "int64", "sync/atomic.Uint32": "uint32", "sync/atomic.Uint64": "uint64"}
	if numbers[stored] != "" && numbers[own] != "" {
		return numbers[stored], numbers[own]
	}
	return stored, own
}

// differs reports whether a build would misread what is stored under another name of a type.
func differs(stored, own string) bool {
	if stored == own {
		return false
	}
	_, isWider := Widen(stored, own)
	return !isWider
}

// Widenings returns where a definition has wider numbers than the state.
func (c *Catalogue) Widenings(d *Definition) (all []Widening) {
	t := c.Type(d.Name)
	if t == nil {
		return nil
	}

	add := func(name, stored, own string) {
		if w, isWider := Widen(stored, own); isWider {
			w.Name, w.Owner = name, d.Name
			all = append(all, w)
		}
	}
	add(d.Name, t.describe(), d.describe())
	for _, f := range d.Fields {
		if i := t.find(f); i >= 0 && t.Fields[i].Type != f.Type {
			add(fieldName(d.Name, f.Name), t.Fields[i].Type, f.Type)
		}
	}
	return all
}

// Number returns the numbers as this build has them.
func (w *Widening) Number() Number { return numberNamed(w.Own) }

// CanOutgrow reports whether some value does not fit the stored type. That of int and int64 always does.
func (w *Widening) CanOutgrow() bool { return w.Number() != numberNamed(w.Stored) }

// Outgrown returns the fact that ends the builds which lack the widening.
func (w *Widening) Outgrown() Fact {
	return Fact{Outgrown, w.Number().String() + " " + w.Name, w.Owner}
}

// ConflictOfOutgrown returns why a build with these widenings must not use a state with a fact Outgrown, or "".
func (f Fact) ConflictOfOutgrown(widenings []Widening, rules *Rules) string {
	needed, name := cut(f.Name, ' ')
	for i := range widenings {
		if widenings[i].Name == name && widenings[i].Number().Holds(numberNamed(needed)) {
			return ""
		}
	}
	if rules.Drops(name) {
		return ""
	}
	return "another build has widened " + name + " to " + needed + ", and has stored a number that this build would cut; widen it in this build too"
}

// The numbers that do not fit their places have keys from here on. No place and no address is so large.
const firstWideKey = 1 << 56

// wideSize is the length of a Wide, rounded up.
const wideSize = 2 * wordSize

// WideKey returns where a number is stored that does not fit its place. In an object, that is the key of a fact at the
// hub. In the element of a map or the value of a channel, it is the offset of a ChangeBytes. Either has a Wide.
func WideKey(place uint64) uint64 { return firstWideKey + place*wideSize }

// PlaceOfWide undoes WideKey, and reports false for any other key.
func PlaceOfWide(key uint64) (place uint64, isWide bool) {
	return (key - firstWideKey) / wideSize, key >= firstWideKey
}

// A Wide is a number in 64 bits: its Kind, and then its bytes.
type Wide [1 + wordSize]byte

// Definitions returns those of the stored type and of all within it. The build that has defined the field may have
// stored no value of these yet.
func (w *Widening) Definitions() (all []Definition) {
	for name := w.storedType; ; {
		d := Definition{Name: name}
		switch end := endOfBrackets(name); {
		case hasPrefix(name, "map["):
			d.Kind, d.Key, d.Elem = Map, name[len("map["):end-1], name[end:]
		case hasPrefix(name, "*"):
			d.Kind, d.Elem = Pointer, name[1:]
		case hasPrefix(name, "[]"):
			d.Kind, d.Elem = Slice, name[end:]
		case hasPrefix(name, "["):
			d.Kind, d.Elem = Array, name[end:]
			for _, digit := range name[1 : end-1] {
				d.Size = 10*d.Size + uint64(digit-'0')
			}
		default:
			n := numberNamed(w.Stored)
			return append([]Definition{{Name: w.Stored, Kind: n.Kind, Size: n.Size}}, all...)
		}
		all, name = append([]Definition{d}, all...), d.Elem
	}
}

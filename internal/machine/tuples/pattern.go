package tuples

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// MaxTerms is the most terms of a pattern.
const MaxTerms = 64

// A Field is a value within entries, and the way to read it.
type Field struct {
	Path     string // names of members and positions in arrays, joined by PathSeparator
	Type     Type
	FoldCase bool   // a name matches in any case, as it does when Go decodes a struct
	Zero     string // the JSON of the zero value, if that is not the one of the Type
	Exact    bool   // a Number is not rounded: see number.go
	lenient  bool   // see Pattern.SetLenient
}

// A Term is a condition on one field. From and To are keys: see AppendKey and NumberKey.
type Term struct {
	Field
	Equal    bool   // the key is From; otherwise it is at least From, and less than To
	From, To string // an empty To is no limit
	OrZero   bool   // a missing value counts as the zero value; otherwise it matches only the type Null
}

// bounded reports whether the term is a range with a limit. One without only asks for a type.
func (t *Term) bounded() bool { return !t.Equal && (t.From != "" || t.To != "") }

// A Version is an entry as it was at a revision.
type Version struct{ ID, Revision uint64 }

// A Pattern selects the entries for which all its terms hold. The zero value selects all.
//
// Matches are ordered by the field of the first bounded range, if there is one, and then by ID.
type Pattern struct {
	Terms []Term    // see Normalize
	Only  []Version // if there are any, no others match; revision 0 is any
}

// Normalize orders the terms, so that patterns with the same fields use the same index: equalities
// by their paths, and then the ranges as they were given. It joins the ranges of each field.
func (p *Pattern) Normalize() {
	var joined []Term
	for _, t := range p.Terms {
		i := slices.IndexFunc(joined, func(u Term) bool { return !u.Equal && !t.Equal && u.Field == t.Field })
		if i < 0 {
			joined = append(joined, t)
			continue
		}

		u := &joined[i]
		u.From, u.OrZero = max(u.From, t.From), u.OrZero && t.OrZero
		if u.To == "" || t.To != "" && t.To < u.To {
			u.To = t.To
		}
	}

	slices.SortStableFunc(joined, func(a, b Term) int {
		switch {
		case a.Equal && b.Equal:
			return cmp.Compare(a.Path, b.Path)
		case a.Equal:
			return -1
		case b.Equal:
			return 1
		}
		return 0
	})
	p.Terms = joined
	p.SetLenient()
}

// Matches reports whether the terms hold for the JSON of an entry.
func (p *Pattern) Matches(data string) bool {
	var room [64]byte
	for i := range p.Terms {
		t := &p.Terms[i]
		value := t.valueIn(data)
		if value == "" && !t.OrZero && t.Type != Null {
			return false
		}

		key, ok := t.appendKeyOf(room[:0], value)
		switch {
		case !ok, t.Equal && string(key) != t.From:
			return false
		case !t.Equal && (string(key) < t.From || t.To != "" && string(key) >= t.To):
			return false
		}
	}
	return true
}

// selects reports whether an entry matches the terms and Only.
func (p *Pattern) selects(e *entry) bool {
	listed := len(p.Only) == 0 || slices.ContainsFunc(p.Only, e.is)
	return listed && p.Matches(e.data)
}

// OrderKey returns what orders a match before its ID does.
func (p *Pattern) OrderKey(data string) string {
	t := p.orderTerm()
	if t == nil {
		return ""
	}

	var room [64]byte
	key, _ := t.appendKey(room[:0], data)
	return string(key)
}

// orderTerm returns the first bounded range, or nil.
func (p *Pattern) orderTerm() *Term {
	for i := range p.Terms {
		if p.Terms[i].bounded() {
			return &p.Terms[i]
		}
	}
	return nil
}

// equalities returns the terms at the beginning that are equalities.
func (p *Pattern) equalities() []Term {
	n := 0
	for n < len(p.Terms) && p.Terms[n].Equal {
		n++
	}
	return p.Terms[:n]
}

// appendKey appends the key of the field in the JSON of an entry.
func (f *Field) appendKey(b []byte, data string) ([]byte, bool) {
	return f.appendKeyOf(b, f.valueIn(data))
}

// valueIn returns the JSON of the field in an entry, or "" if it is missing or null.
func (f *Field) valueIn(data string) string {
	value := lookup(data, f.Path, f.FoldCase)
	if value == "" && f.lenient {
		return lookupDotted(data, f.Path, f.FoldCase)
	}
	return value
}

// appendKeyOf appends the key of a result of valueIn.
func (f *Field) appendKeyOf(b []byte, value string) ([]byte, bool) {
	if f.Exact && f.Type == Number {
		return appendExactKey(b, cmp.Or(value, f.Zero))
	}

	key, ok := AppendKey(b, f.Type, cmp.Or(value, f.Zero))
	if !ok && f.lenient && f.Type == Time {
		return appendLenientTimeKey(b, value)
	}
	return key, ok
}

// A shape is the fields that a pattern compares for equality.
type shape []Field

func shapeOf(equalities []Term) shape {
	s := make(shape, len(equalities))
	for i := range equalities {
		s[i] = equalities[i].Field
	}
	return s
}

func (s shape) is(equalities []Term) bool {
	return slices.EqualFunc(s, equalities, func(f Field, t Term) bool { return f == t.Field })
}

// hashEntry returns what hashTerms returns for the equalities that an entry fulfils. It reports
// false if the entry can fulfil none of this shape.
func (s shape) hashEntry(data string) (hash uint64, ok bool) {
	var room [64]byte
	for i := range s {
		key, ok := s[i].appendKey(room[:0], data)
		if !ok {
			return 0, false
		}
		hash = addToHash(hash, key)
	}
	return hash, true
}

func hashTerms(equalities []Term) (hash uint64) {
	for i := range equalities {
		hash = addToHash(hash, equalities[i].From)
	}
	return hash
}

// addToHash is FNV-1a. Collisions cost only time: each candidate is compared with the pattern.
func addToHash[B []byte | string](hash uint64, key B) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	hash = (hash ^ offset) * prime
	for i := range len(key) {
		hash = (hash ^ uint64(key[i])) * prime
	}
	return hash
}

// The flags of an encoded term.
const (
	flagEqual = 1 << iota
	flagOrZero
	flagFoldCase
	flagLenient
	flagExact
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// appendBinary appends the pattern. lenient is flagLenient, or 0 to leave that flag out.
func (p *Pattern) appendBinary(b []byte, lenient byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(p.Terms)))
	for i := range p.Terms {
		t := &p.Terms[i]
		flags := flagIf(t.Equal, flagEqual) | flagIf(t.OrZero, flagOrZero) | flagIf(t.FoldCase, flagFoldCase)
		b = append(b, byte(t.Type), flags|flagIf(t.Exact, flagExact)|flagIf(t.lenient, lenient))
		for _, text := range [...]string{t.Path, t.Zero, t.From, t.To} {
			b = binenc.AppendBytes(b, text)
		}
	}

	b = binary.AppendUvarint(b, uint64(len(p.Only)))
	for _, v := range p.Only {
		b = AppendVersion(b, v)
	}
	return b
}

// AppendVersion appends a version.
func AppendVersion(b []byte, v Version) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, v.ID), v.Revision)
}

// read reads what appendBinary has appended with the same value of lenient.
func (p *Pattern) read(r *binenc.Reader, lenient byte) {
	if n := r.Uint(MaxTerms); n > 0 {
		p.Terms = make([]Term, n)
	}
	for i := range p.Terms {
		t := &p.Terms[i]
		t.Type = Type(r.Uint(uint64(typeEnd - 1)))
		flags := r.Flags(flagEqual | flagOrZero | flagFoldCase | flagExact | lenient)
		t.Equal, t.OrZero, t.FoldCase = flags&flagEqual != 0, flags&flagOrZero != 0, flags&flagFoldCase != 0
		t.Exact, t.lenient = flags&flagExact != 0, flags&flagLenient != 0
		t.Path, t.Zero, t.From, t.To = r.Text(), r.Text(), r.Text(), r.Text()
	}

	for range r.Count(2) {
		p.Only = append(p.Only, Version{r.Uvarint(), r.Uvarint()})
	}
}

package space

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/shared"
)

// A Pattern is a condition on entries. A method that takes several finds the entries for which all hold, and
// with none it finds every entry. The zero value always holds.
//
// A field is named as in Go or as in JSON. Dots lead into structs, maps and slices: "Place.X", "Tags.0". A
// key may have dots itself: "Labels.example.org/name". A field that the type of the space lacks, or a value
// of another type than the field, is refused with shared.ErrInvalid. Numbers are compared by their value
// whatever their types, strings by their bytes, and times by their instant. Other types with their own JSON
// are compared by that. The patterns of one call compare at most 64 values.
//
// Entries are JSON, so a value that JSON would change is refused too: one with an unexported field that is
// set, or with text that is not UTF-8. The limit of a range may have any bytes.
//
// # Numbers
//
// A number is compared exactly, by the digits that its JSON has: also a big.Int, a json.Number, or one in a
// json.RawMessage. Only a field of a float type is rounded first, as Go reads it. JSON has a big.Float or big.Rat
// as a string, so Eq compares that text, and a range is refused.
//
// In a cluster this needs feature level 8. Below it, a pattern is refused unless its numbers are integers of 64
// bits or floats, and the longer numbers of entries are rounded to a float64. A Watch or a wait that began below
// that level keeps rounding.
//
// # Order
//
// Matches come in the order in which they were written. If there is a range (AtLeast, Greater, AtMost, Less,
// Between or Prefix), they come in the order of the first such field instead, lowest first.
//
// # Cost
//
// The hub makes an index for the fields of the equalities together with the first range, when they are first
// used. It visits every entry once for that. From then on a match is found in logarithmic time; further
// ranges are checked entry by entry. A space keeps 16 indexes, and drops those that are not used. Beyond that,
// a call visits every entry. The hub does such work in slices, and serves other nodes in between. The later
// operations of the caller's own node wait for it.
type Pattern struct {
	kind   patternKind
	field  string
	value  any
	upper  any
	zeroes []string
}

type patternKind uint8

const (
	openPattern patternKind = iota
	equalPattern
	atLeastPattern
	greaterPattern
	atMostPattern
	lessPattern
	betweenPattern
	prefixPattern
	likePattern
	tuplePattern
	idPattern
	wherePattern
	parsedPattern
)

// Eq matches the entries whose field equals v. That may be a zero value, nil, a struct, a slice or a map.
func Eq(field string, v any) Pattern { return Pattern{kind: equalPattern, field: field, value: v} }

// AtLeast matches the entries whose field is v or more. v is a number, a string, a time or a boolean.
func AtLeast(field string, v any) Pattern {
	return Pattern{kind: atLeastPattern, field: field, value: v}
}

// Greater matches the entries whose field is more than v.
func Greater(field string, v any) Pattern {
	return Pattern{kind: greaterPattern, field: field, value: v}
}

// AtMost matches the entries whose field is v or less.
func AtMost(field string, v any) Pattern { return Pattern{kind: atMostPattern, field: field, value: v} }

// Less matches the entries whose field is less than v.
func Less(field string, v any) Pattern { return Pattern{kind: lessPattern, field: field, value: v} }

// Between matches the entries whose field is at least low and at most high.
func Between(field string, low, high any) Pattern {
	return Pattern{kind: betweenPattern, field: field, value: low, upper: high}
}

// Prefix matches the entries whose field is a string that begins with prefix.
func Prefix(field, prefix string) Pattern {
	return Pattern{kind: prefixPattern, field: field, value: prefix}
}

// Like matches the entries that equal a template, a struct of the space's type, in each field that is not
// zero there. Its other fields are open, except those that zeroes names.
//
//	space.Like(Job{Kind: "render"})          // of any frame
//	space.Like(Job{Kind: "render"}, "Frame") // of frame 0
func Like(template any, zeroes ...string) Pattern {
	return Pattern{kind: likePattern, value: template, zeroes: zeroes}
}

// WithID matches the entry that has an ID.
func WithID(id ID) Pattern { return Pattern{kind: idPattern, value: id} }

// A selector is the patterns of a call: the part that the hub checks, and the predicates.
type selector[T any] struct {
	tuples.Pattern
	where []func(T) bool
}

func (sel *selector[T]) accepts(v T) bool {
	for _, f := range sel.where {
		if !f(v) {
			return false
		}
	}
	return true
}

// candidatesFor returns how many entries the hub must return so that the first n matches are among them.
func (sel *selector[T]) candidatesFor(n int) int {
	if len(sel.where) > 0 {
		return tuples.MaxEntries
	}
	return min(n, tuples.MaxEntries)
}

// compile checks patterns against the type of the space, and reports all their faults.
func (s *Space[T]) compile(patterns []Pattern) (sel selector[T], err error) {
	if len(patterns) == 0 {
		return sel, s.entries.err
	}

	b := termBuilder{fields: s.fields}
	for i := range patterns {
		switch p := &patterns[i]; p.kind {
		case idPattern:
			only := tuples.Version{ID: uint64(p.value.(ID))}
			if len(sel.Only) > 0 && sel.Only[0] != only {
				only.ID = 0 // no entry has two IDs
			}
			sel.Only = []tuples.Version{only}
		case wherePattern:
			f, _ := p.value.(func(T) bool)
			if f == nil {
				err = errors.Join(err, fmt.Errorf("the function of Where must be a func(%v) bool that is not nil; it is a %T", reflect.TypeFor[T](), p.value))
			}
			sel.where = append(sel.where, f)
		default:
			err = errors.Join(err, b.add(p))
		}
	}

	sel.Terms = b.terms
	if err != nil {
		return sel, fmt.Errorf("%w: a pattern for space %q: %w", shared.ErrInvalid, s.Name(), err)
	}
	sel.Normalize()
	return sel, s.entries.err
}

package space

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/match"
	"github.com/distgear/distgear/shared"
)

// Parse returns the pattern that a text describes, or an error that wraps shared.ErrInvalid. The text is
// a list of comparisons, a JSON object, or a JSON list:
//
//	kind=render frame>=3 name^=ab
//	{"kind": "render", "frame>=": 3, "name^=": "ab"}
//	["fork", null]
//
// The operators are =, >, >=, <, <= and ^= for a prefix. Fields have their JSON names, in any case. Dots lead
// into objects and lists, and the values of a tuple are named by their positions: 0=fork. A name may
// have dots itself. A field that an entry lacks matches as the zero value. Fields are not checked against
// the type of the space.
//
// A value is read as JSON if it is that, as a time if it is a date with a clock and a zone, and otherwise as a
// string. Quotes force a string: id="12". In the JSON forms, a string in the form of RFC 3339 is a time.
// Numbers are exact, however many digits they have. They are rounded to a float64 for a field that has a float
// type in the type of the space, and below feature level 8 if they have a point or an exponent.
//
// A JSON list matches the tuples of its length. In it, null leaves a position open.
func Parse(text string) (Pattern, error) {
	p, err := match.Parse(text)
	if err != nil {
		return Pattern{}, fmt.Errorf("%w: pattern: %w", shared.ErrInvalid, err)
	}
	return Pattern{kind: parsedPattern, value: &parsed{text, p.Terms}}, nil
}

// parsed is the value of a pattern from Parse.
type parsed struct {
	text  string
	terms []tuples.Term // with exact numbers
}

func (b *termBuilder) addParsed(p *parsed) error {
	// Parse did not know the type of the space.
	terms, r := p.terms, match.Reader{IsFloat: b.fields.isFloat}
	if slices.ContainsFunc(terms, func(t tuples.Term) bool { return t.Exact && r.IsFloat(t.Path) }) {
		rounded, err := r.Parse(p.text)
		if err != nil {
			return err
		}
		terms = rounded.Terms
	}

	for _, t := range terms {
		path, foldCase := t.Path, t.FoldCase && !hasTwin(b.fields.root, t.Path)
		if exact, ok := strictPath(b.fields.root, path); ok {
			path, foldCase = exact, false
		}
		if err := b.addTerm(field{path: path, foldCase: foldCase, orZero: t.OrZero}, t); err != nil {
			return err
		}
		b.terms[len(b.terms)-1].Exact = t.Exact
	}
	return nil
}

// isFloat reports whether the path of a parsed term leads to a float type.
func (t *fieldTable) isFloat(path string) bool {
	typ, rest := indirect(t.root), strings.Split(path, tuples.PathSeparator)
	for len(rest) > 0 && !marshalsItself(typ) {
		switch typ.Kind() {
		case reflect.Map, reflect.Slice, reflect.Array:
			typ, rest = indirect(typ.Elem()), rest[1:]
		case reflect.Struct:
			member, after := cutMember(typ, rest)
			if member == nil {
				return false
			}
			typ, rest = indirect(member.Type), after
		default:
			rest = nil // it belongs to a key with dots, or names nothing
		}
	}
	return isPlainFloat(typ)
}

// strictPath reports whether a parsed path leads through a member with the option "case:strict". The hub must
// then compare names exactly, so strictPath also returns the path with the members spelt as in JSON.
func strictPath(t reflect.Type, path string) (exact string, isStrict bool) {
	parts := strings.Split(path, tuples.PathSeparator)
	for rest := parts; len(rest) > 0; {
		t = indirect(t)
		k := t.Kind()
		if userjson.Marshals(reflect.PointerTo(t)) || k != reflect.Struct && k != reflect.Map && k != reflect.Slice && k != reflect.Array {
			break
		}
		if k != reflect.Struct {
			t, rest = t.Elem(), rest[1:]
			continue
		}

		member, after := cutMember(t, rest)
		if member == nil || member.TakesRest {
			break
		}
		copy(rest, strings.SplitN(member.Name, ".", len(rest)-len(after)))
		t, rest, isStrict = member.Type, after, isStrict || member.CaseStrict
	}
	return strings.Join(parts, tuples.PathSeparator), isStrict
}

// cutMember returns the struct's member that the first parts of a path name, or nil, and the
// other parts. It prefers a name in the same case.
func cutMember(t reflect.Type, parts []string) (member *userjson.Field, rest []string) {
	members, _ := userjson.Fields(t)
	for i, m := range members {
		n := min(1+strings.Count(m.Name, "."), len(parts))
		if name := strings.Join(parts[:n], "."); name == m.Name || member == nil && strings.EqualFold(name, m.Name) {
			member, rest = &members[i], parts[n:]
		}
	}
	return member, rest
}

// hasTwin reports whether a path leads through a member of a struct whose name differs only in case from
// that of another member.
func hasTwin(t reflect.Type, path string) bool {
	for name := range strings.SplitSeq(path, tuples.PathSeparator) {
		if t = indirect(t); !isPlainStruct(t) {
			return false
		}

		members, _ := userjson.Fields(t)
		members = slices.DeleteFunc(slices.Clone(members), func(m userjson.Field) bool { return !strings.EqualFold(m.Name, name) })
		if len(members) != 1 {
			return len(members) > 1
		}
		t = members[0].Type
	}
	return false
}

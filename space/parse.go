package space

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/match"
	"github.com/distgear/distgear/internal/userjson"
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
// Numbers are exact, however many digits they have.
//
// A JSON list matches the tuples of its length. In it, null leaves a position open.
func Parse(text string) (Pattern, error) {
	p, err := match.Parse(text)
	if err != nil {
		return Pattern{}, fmt.Errorf("%w: pattern: %w", shared.ErrInvalid, err)
	}
	return Pattern{kind: parsedPattern, value: p.Terms}, nil
}

func (b *termBuilder) addParsed(terms []tuples.Term) error {
	for _, t := range terms {
		foldCase := t.FoldCase && !hasTwin(b.fields.root, t.Path)
		if err := b.addTerm(field{path: t.Path, foldCase: foldCase, orZero: t.OrZero}, t); err != nil {
			return err
		}
	}
	return nil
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

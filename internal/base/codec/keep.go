package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"github.com/distgear/distgear/internal/base/userjson"
)

// Keep returns the JSON of a value that replaces an earlier one, with the members of the earlier JSON that T lacks.
// Another version of the program has written them, and must find them again.
//
// A member stays with its struct, and goes if the program has removed that struct. An element of a list has no name, so
// it is recognized by its value. Keep fails if it cannot tell which new element a set member belongs to.
func (o Of[T]) Keep(next, earlier []byte) ([]byte, error) {
	ti := o.lookup()
	if len(earlier) == 0 || ti.op == opEmpty {
		return next, nil
	}

	kept, ambiguous := ti.shape.keep(next, ti.asCompared(earlier), "")
	if ambiguous != nil {
		return nil, fmt.Errorf("the stored value %w %s: it has %s, which the type lacks, and that element was changed or moved: "+
			"run a program whose type has the field, or add a field _ struct{} `distgear:\"dropped=%s\"` to drop it", ErrMisfit, ti.typ, ambiguous.path, ambiguous.name)
	}
	return ti.markOmitted(kept, 0), nil
}

// keep implements Keep for the part of a value at a path. If it fails, it returns the member that has no place.
func (s *shape) keep(next, earlier []byte, path string) ([]byte, *lostField) {
	next, earlier = bytes.TrimSpace(next), bytes.TrimSpace(earlier)
	if s == nil || s.floatBits != 0 || len(next) == 0 || len(earlier) == 0 || next[0] != earlier[0] {
		return next, nil
	}

	switch _, known := s.knowsAll(earlier, 0, 0); {
	case known:
		return next, nil
	case s.isStruct:
		return s.keepInStruct(membersOf(next), membersOf(earlier), path)
	case next[0] == '{':
		return s.keepInMap(membersOf(next), membersOf(earlier), path+"[]")
	}
	return s.keepInList(membersOf(next), membersOf(earlier), path+"[]")
}

func (s *shape) keepInStruct(next, earlier []jsonMember, path string) (_ []byte, ambiguous *lostField) {
	if path != "" {
		path += "."
	}

	// A zero that the type lacks may be the former name of a field that the earlier value lacks: see asideSuffix.
	mayBeRenamed := slices.ContainsFunc(s.fields, func(f shapeField) bool {
		return lacksField(earlier, &f.Field) && indexOfName(next, f.Name) >= 0
	})

	for _, old := range earlier {
		f := s.field(old.name)
		if f == nil {
			if s.declares(old.name) || s.declares(old.fieldName()) || mayBeRenamed && string(old.value) == "null" {
				continue
			}
			if mayBeRenamed && !old.isSet() {
				old = old.setAside()
			}
			if indexOfName(next, old.name) < 0 {
				next = append(next, old)
			}
			continue
		}

		if i := indexOfName(next, f.Name); i >= 0 {
			next[i].value, ambiguous = f.shape.keep(next[i].value, old.value, path+f.Name)
		} else if f.Type.Kind() == reflect.Struct && f.shape != nil { // omitzero has omitted it, but it cannot be removed
			if old.value, ambiguous = f.shape.keep([]byte("{}"), old.value, path+f.Name); len(old.value) > len("{}") {
				next = append(next, old)
			}
		}
		if ambiguous != nil {
			return nil, ambiguous
		}
	}
	return joinMembers(next, '{', '}'), nil
}

// declares reports whether the struct has a name as a field, as the former name of one, or as dropped.
func (s *shape) declares(name string) bool {
	return s.field(name) != nil || s.formerField(name) != nil || s.drops(name)
}

func (s *shape) keepInMap(next, earlier []jsonMember, path string) (_ []byte, ambiguous *lostField) {
	unmatched := make(map[string][]byte, len(earlier))
	for _, old := range earlier {
		unmatched[old.name] = old.value
	}

	hasNewKey := false
	for i, m := range next {
		old, ok := unmatched[m.name]
		hasNewKey = hasNewKey || !ok
		delete(unmatched, m.name)
		if next[i].value, ambiguous = s.elem.keep(m.value, old, path); ambiguous != nil {
			return nil, ambiguous
		}
	}

	for _, old := range earlier {
		if hasNewKey && unmatched[old.name] != nil { // it may have moved to that key
			if lost := s.elem.firstLost(old.value, path); lost != nil {
				return nil, lost
			}
		}
	}
	return joinMembers(next, '{', '}'), nil
}

func (s *shape) keepInList(next, earlier []jsonMember, path string) (_ []byte, ambiguous *lostField) {
	// The earlier elements, in their order, by the JSON that this program would write for them.
	unmatched, keys := map[string][][]byte{}, make([]string, len(earlier))
	for i, old := range earlier {
		keys[i] = string(typeInfoOf(s.elemType).recode(old.value))
		unmatched[keys[i]] = append(unmatched[keys[i]], old.value)
	}

	hasNewElement, matched := false, map[string][]byte{}
	for i, m := range next {
		key := string(typeInfoOf(s.elemType).recode(m.value))
		twins := unmatched[key]
		if len(twins) == 0 {
			hasNewElement = true
			continue
		}
		unmatched[key], matched[key] = twins[1:], twins[0]
		if next[i].value, ambiguous = s.elem.keep(m.value, twins[0], path); ambiguous != nil {
			return nil, ambiguous
		}
	}

	// An element that is left was removed, unless a new one may be its changed form, or a twin was removed instead.
	for i, old := range earlier {
		left, twin := unmatched[keys[i]], matched[keys[i]]
		if len(left) > 0 && (hasNewElement || twin != nil && (!bytes.Equal(twin, old.value) || !bytes.Equal(twin, left[0]))) {
			if lost := s.elem.firstLost(old.value, path); lost != nil {
				return nil, lost
			}
		}
	}
	return joinMembers(next, '[', ']'), nil
}

// firstLost returns a set member of a JSON value that the shape lacks, or nil.
func (s *shape) firstLost(value []byte, path string) *lostField {
	var c comparison
	c.visit(s, path, value)
	if lost := c.lostFields(); len(lost) > 0 {
		return &lost[0]
	}
	return nil
}

// recode returns JSON as this program writes it after reading it. JSON that it cannot read stays as it is.
func (ti *typeInfo) recode(value []byte) []byte {
	p := reflect.New(ti.typ).Interface()
	if ti.unmarshal(value, p) != nil {
		return value
	}
	if again, err := ti.appendRecovering(nil, p); err == nil {
		return again
	}
	return value
}

// A jsonMember is a member of an object, or an element of an array.
type jsonMember struct {
	name  string
	key   []byte // all that is written before the value, with a setMark; empty in an array
	value []byte
}

// isSet is cursor.isSet for a member of an object.
func (m jsonMember) isSet() bool {
	at := cursor{b: m.key, i: len(m.key), isObject: true, nameTo: skipString(m.key, 0)}
	return at.isSet(m.value)
}

// lacksField reports whether an object has no member for a field.
func lacksField(object []jsonMember, f *userjson.Field) bool {
	return !slices.ContainsFunc(object, func(m jsonMember) bool { return f.Matches(m.name) })
}

func membersOf(container []byte) (members []jsonMember) {
	for at, value := range parts(container, 0) {
		m := jsonMember{name: at.name(), value: value}
		if at.isObject {
			m.key = container[at.nameFrom:at.i]
		}
		members = append(members, m)
	}
	return members
}

func indexOfName(members []jsonMember, name string) int {
	return slices.IndexFunc(members, func(m jsonMember) bool { return m.name == name })
}

func joinMembers(members []jsonMember, opening, closing byte) []byte {
	joined := []byte{opening}
	for i, m := range members {
		if i > 0 {
			joined = append(joined, ',')
		}
		joined = append(append(joined, m.key...), m.value...)
	}
	return append(joined, closing)
}

package stateview

// This file lists the children of a part, for the tree, for searches and for sizes.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

// A child is a root, a field, an entry or an element.
type child struct {
	part

	step     string // as in a path
	position uint64 // among its siblings; see eachChild
	isField  bool   // or a root

	// An entry has either a key that names it, or the members key and value.
	key     value
	keyName string
}

// resolved returns the part with its value resolved.
func (p part) resolved() part {
	p.value, _ = p.value.resolve()
	return p
}

// isContainer reports whether a resolved part is made of children, of which there may be none.
func (p part) isContainer() bool {
	switch v := p.value; v.kind() {
	case 0:
		return p.members != nil
	case catalogue.Struct:
		return v.asLibraryValue() == nil
	case catalogue.Map:
		_, ok := v.asMap()
		return ok
	case catalogue.Array, catalogue.Slice, catalogue.Chan:
		s, ok := v.sequence()
		return ok && s.bytes == nil
	default:
		return false
	}
}

// text returns the bytes of a resolved string, or of a slice or array of bytes.
func (v value) text() (sequence, bool) {
	s, ok := v.sequence()
	return s, ok && s.bytes != nil
}

// hasOnlyNumbers reports whether a resolved value is a slice or an array of numbers, and not empty.
func (v value) hasOnlyNumbers() bool {
	s, _ := v.sequence()
	return v.kind() != catalogue.Chan && s.length > 0 && s.at != nil && s.at(0).kind().IsNumber()
}

// shownMembers returns the members of a part, or those fields of a resolved struct that Show has.
func (p part) shownMembers() []member {
	v := p.value
	if !v.hasFields() {
		return p.members
	}

	fields := slices.DeleteFunc(v.fields(), func(f member) bool { return f.value.onlySynchronizes() })
	if v.Type.IsClosure() {
		return fields[1:] // the first is its code
	}
	return fields
}

// eachChild visits the children of a resolved container from a position on, until visit refuses one. It may also stop
// when the work is used up. It returns the position of the rest, if there may be one. The first position is 0.
func (p part) eachChild(from uint64, visit func(child) bool) (rest uint64, hasRest bool) {
	switch v := p.value; {
	case v.kind() == catalogue.Map:
		m, _ := v.asMap()
		return m.scan(from, func(e entry) bool { return visit(m.childOf(e)) })

	case v.exists() && v.isList():
		// If the element at the position has left, only the front is still known.
		element := v.elementWithID(from)
		if !element.exists() {
			element = v.elementAfter(v.field("root"))
		}
		for ; element.exists(); element = v.elementAfter(element) {
			if id := element.object.ID; !visit(child{part: part{value: element}, step: "[" + handleOf(id) + "]", position: id}) {
				return id, true
			}
		}

	case !v.exists() || v.kind() == catalogue.Struct:
		members := p.shownMembers()
		for i := from; i < uint64(len(members)); i++ {
			m := members[i]
			if !visit(child{part: part{value: m.value}, step: "." + m.newName(members), position: i, isField: v.exists() || m.isRoot()}) {
				return i, true
			}
		}

	default:
		s, _ := v.sequence()
		for i := from; i < s.length; i++ {
			if !visit(s.childAt(i)) {
				return i, true
			}
		}
	}
	return 0, false
}

func (s sequence) childAt(i uint64) child {
	return child{part: part{value: s.at(i)}, step: "[" + strconv.FormatUint(i, 10) + "]", position: i}
}

func (m storedMap) childOf(e entry) child {
	key := m.key(e)
	name, inPath, ok := nameOf(key)
	if !ok {
		return child{part: part{members: m.pair(e)}, step: "[" + handleOf(e.position) + "]", position: e.position}
	}

	// A name that Show has marked with "$" is not the key's own text.
	if s, isText := (part{value: key}).resolved().value.text(); isText {
		name = string(s.bytes(0, s.length))
	}
	return child{part: part{value: m.element(e)}, step: "[" + inPath + "]", position: e.position, key: key, keyName: name}
}

// shortTypeName cuts the names of anonymous structs, which have all their fields.
func (v value) shortTypeName() string {
	if !v.exists() {
		return ""
	}
	return shorten(v.Type.Name, 200)
}

// shorten returns at most some bytes of a text, and marks a cut.
func shorten(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

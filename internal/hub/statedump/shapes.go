package statedump

// This file spells the shape of an object, and says which references it can serve.

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A shape has these texts:
//
//   - memory: T, [4]T for a slice or an array, or (2)T for a value with room to spare
//   - a map: make(map[K]V), or make(map) if it has never had an entry
//   - a channel: make(chan T, 8), or timer(T, 1) for that of a timer
//   - an anchor: elsewhere(WHAT)
type shape storedform.Shape

// shapeOf reads the shape of a stored object, whose type the catalogue must have.
func (ts *types) shapeOf(o *heap.Object) shape {
	s := shape(ts.ShapeOf(*o))
	needsType := s.Class != storedform.OfAnchor && (s.Class != storedform.OfMap || len(o.MapType) > 0)
	if needsType && s.Type == nil {
		fail("an object has a type that the catalogue lacks")
	}
	return s
}

func (s shape) String() string {
	switch count := strconv.FormatUint(s.Count, 10); {
	case s.Class == storedform.OfAnchor:
		return "elsewhere(" + s.Anchor + ")"
	case s.Class == storedform.OfTimer:
		return "timer(" + s.Type.Name + ", " + count + ")"
	case s.Class == storedform.OfChannel:
		return "make(chan " + s.Type.Name + ", " + count + ")"
	case s.Class == storedform.OfMap && s.Type == nil:
		return "make(map)"
	case s.Class == storedform.OfMap:
		return "make(" + s.Type.Name + ")"
	case s.IsRow:
		return "[" + count + "]" + s.Type.Name
	case s.Count != 1:
		return "(" + count + ")" + s.Type.Name
	}
	return s.Type.Name
}

// parseShape undoes String.
func (ts *types) parseShape(text string) shape {
	if anchor, ok := cutCall(text, "elsewhere("); ok {
		return shape{Class: storedform.OfAnchor, Anchor: anchor}
	}
	if inner, ok := cutCall(text, "timer("); ok {
		return ts.parseChannel(storedform.OfTimer, inner)
	}
	if inner, ok := cutCall(text, "make(chan "); ok {
		return ts.parseChannel(storedform.OfChannel, inner)
	}
	if name, ok := cutCall(text, "make("); ok {
		if name == "map" {
			return shape{Class: storedform.OfMap}
		}
		if t := ts.defined(name); t.Kind == catalogue.Map {
			return shape{Class: storedform.OfMap, Type: t}
		}
		fail("%.200s is not a map", name)
	}

	s := shape{Class: storedform.OfMemory, Count: 1}
	if end := strings.IndexAny(text, "])"); end > 1 && (text[0] == '[' || text[0] == '(') {
		s.IsRow, s.Count, text = text[0] == '[', parseCount(text[1:end]), text[end+1:]
	}
	if s.Type = ts.defined(text); s.Type.Kind == catalogue.Array {
		fail("an object has no arrays as its elements; count those of %.200s", s.Type.Element.Name)
	}
	return s
}

func (ts *types) parseChannel(c storedform.Class, text string) shape {
	comma := max(strings.LastIndex(text, ","), 0)
	return shape{Class: c, Type: ts.defined(text[:comma]), Count: parseCount(strings.TrimSpace(text[comma+1:]))}
}

// cutCall returns the text between a prefix such as "make(" and the last parenthesis, and reports whether it has both.
func cutCall(text, prefix string) (string, bool) {
	text, begins := strings.CutPrefix(text, prefix)
	text, ends := strings.CutSuffix(text, ")")
	return text, begins && ends
}

func parseCount(digits string) uint64 {
	count, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		fail("%.50q is not a number of elements", digits)
	}
	return count
}

// bytesOf returns the stored size of some values of a type. It counts a byte for one that has none.
func bytesOf(t *storedform.Type, values uint64) float64 {
	return float64(values) * float64(t.Count) * float64(max(t.Form().Size(), 1))
}

// isSingle reports whether the content of memory is one value, and no list.
func (s shape) isSingle() bool { return s.Count == 1 && !s.IsRow }

// isLongRow reports whether the line of an object leaves out the zeroes at its end. A slice can also lie in an object that
// is no row.
func (s shape) isLongRow() bool { return s.Count > shortArray }

// A use is what the holder of a pointer takes its target for.
type use struct {
	kind      catalogue.Kind   // of the holder; Interface for the value in one
	typ       *storedform.Type // of the target, of a channel's values, or of the map; nil if the state has never had one
	length    uint64           // the values of that type which the holder can reach
	isUntyped bool             // the holder is an unsafe.Pointer
}

// useOf returns that of a pointer, map, channel or function of a type.
func useOf(t *storedform.Type) use {
	switch t.Kind {
	case catalogue.Map:
		return use{kind: t.Kind, typ: t}
	case catalogue.Pointer, catalogue.Chan:
		return use{kind: t.Kind, typ: t.ElemType(), length: 1, isUntyped: t.Elem == ""}
	default:
		return use{kind: t.Kind}
	}
}

// useInInterface returns that of the pointer in an interface that holds a type.
func useInInterface(t *storedform.Type) use {
	if !t.IsPointerShaped {
		return use{kind: catalogue.Interface, typ: t, length: 1}
	}
	if word := t.WordInInterface(); word != nil {
		return useOf(word)
	}
	return use{kind: catalogue.Pointer}
}

// usualShape returns the shape that a reference need not spell out. It may have no class.
func (u use) usualShape() shape {
	switch {
	case u.typ == nil:
	case u.kind == catalogue.Map:
		return shape{Class: storedform.OfMap, Type: u.typ}
	case u.kind == catalogue.Pointer, u.kind == catalogue.Interface:
		return shape{Class: storedform.OfMemory, Type: u.typ.Element, Count: u.typ.Count, IsRow: u.typ.Kind == catalogue.Array}
	}
	return shape{}
}

// fits reports whether Go could have made a pointer without package unsafe or a conversion. s is the shape of its object.
func (u use) fits(p storedform.Pointer, s shape) bool {
	switch p.To {
	case protocol.ToImage:
		hasNoBytes := u.isUntyped || u.typ != nil && u.typ.IsSizeless && u.kind != catalogue.Chan
		return hasNoBytes || u.length == 0 && (u.kind == catalogue.Slice || u.kind == catalogue.String)
	case protocol.ToOwn:
		return true // each copy compares the type of the name with its own
	case protocol.ToType:
		return u.kind == catalogue.Pointer
	}

	switch u.kind {
	case catalogue.Map:
		return p.Address == 0 && s.Class == storedform.OfMap && (s.Type == nil || s.Type.Key == u.typ.Key && isSameOrWidened(s.Type.Elem, u.typ.Elem))
	case catalogue.Chan:
		return p.Address == 0 && (s.Class == storedform.OfChannel || s.Class == storedform.OfTimer) && s.Type == u.typ
	case catalogue.Func:
		return p.Address == 0 && s.Class == storedform.OfMemory && s.Type.IsClosure()
	case catalogue.Weak:
		return s.Class == storedform.OfAnchor
	default:
		return u.isUntyped || s.Class == storedform.OfAnchor || s.Class == storedform.OfMemory && u.typ != nil && u.fitsMemory(p.Address, s)
	}
}

// seal returns the value of "$unsafe" for a pointer that does not fit. It is a checksum of all that fits compares, so an
// import finds a conversion that the program has not made. It guards against slips, and not against forgery.
func (u use) seal(p storedform.Pointer, s shape) string {
	text := fmt.Sprintln(u.kind, u.length, p.To)
	if u.typ != nil {
		text += u.typ.Name
	}
	if p.To == protocol.ToObject {
		text += fmt.Sprint("\n", p.Address, "\n", s)
	}
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text)))
}

func (u use) fitsMemory(address uint64, s shape) bool {
	if s.Count == 0 {
		return u.typ.IsSizeless
	}
	n, value, within := s.Type.Form().AtAddress(s.Count, address)
	if n == nil || n.Type == nil {
		return false
	}

	rest := n.Len - value%n.Len
	if n.Parent == nil {
		rest = s.Count - value
	}
	element, needed := u.typ.Element, float64(u.length)*float64(u.typ.Count)
	if within == 0 && (n.Type.Number == element.Number || isSameOrWidened("[]"+n.Type.Name, "[]"+element.Name)) {
		return needed <= float64(rest)
	}
	return storedform.IsPlain(n.Type.Kind) && storedform.IsPlain(element.Kind) && needed*float64(element.Size) <= float64(rest*n.Size-within)
}

// isSameOrWidened reports whether two types differ at most in the width of their numbers.
func isSameOrWidened(a, b string) bool { return a == b || storedform.IsWidened(a, b) }

// hasAddress reports whether a copy could follow a pointer into an object.
func (s shape) hasAddress(address uint64) bool {
	if address == 0 || s.Class == storedform.OfAnchor {
		return true
	}
	if s.Class != storedform.OfMemory || s.Count == 0 {
		return false
	}
	n, _, _ := s.Type.Form().AtAddress(s.Count, address)
	return n != nil
}

package statedump

// This file says what an object is, and which references it can serve.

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

type class byte

const (
	noClass   class = iota
	ofMemory        // T, [4]T for a slice or an array, or (2)T for a value with room to spare
	ofMap           // make(map[K]V), or make(map) if it has never had an entry
	ofChannel       // make(chan T, 8)
	ofTimer         // timer(T, 1): the channel of a timer in a copy
	ofAnchor        // elsewhere(WHAT): something else that only its maker can use
)

// A shape is the declaration of an object. Equal ones are ==.
type shape struct {
	class  class
	isRow  bool
	typ    *storedType // of the elements of memory, of the values of a channel, or of the map
	count  uint64      // of those elements, or the capacity
	anchor string
}

// shapeOf reads the shape of a stored object.
func (ts *types) shapeOf(o *heap.Object) shape {
	r := protocol.Reader{Rest: []byte(o.Rest)}
	switch o.Class {
	case protocol.Map:
		if len(o.MapType) == 0 {
			return shape{class: ofMap}
		}
		return shape{class: ofMap, typ: ts.numbered((&protocol.Reader{Rest: o.MapType}).Uint())}
	case protocol.Channel:
		return shape{class: ofChannel, typ: ts.numbered(r.Uint()), count: r.Uint()}
	case protocol.Immovable:
		if r.Bool() {
			return shape{class: ofTimer, typ: ts.numbered(r.Uint()), count: r.Uint()}
		}
		return shape{class: ofAnchor, anchor: r.Text()}
	default:
		return shape{class: ofMemory, typ: ts.numbered(r.Uint()).element, count: r.Uint(), isRow: r.Bool()}
	}
}

// encode undoes shapeOf.
func (s shape) encode() string {
	w := protocol.Writer{byte(protocol.Immovable), 0}
	switch s.class {
	case ofMemory:
		return storedform.MemoryShape(s.typ.layout().Form, s.count, s.isRow)
	case ofMap:
		return storedform.MapShape
	case ofAnchor:
		w.Bool(false)
		w.Text(s.anchor)
		return string(w)
	case ofTimer:
		w.Bool(true)
	default:
		w[0] = byte(protocol.Channel)
	}
	w.Uint(s.typ.Number)
	w.Uint(s.count)
	return string(w)
}

func (s shape) String() string {
	switch count := strconv.FormatUint(s.count, 10); {
	case s.class == ofAnchor:
		return "elsewhere(" + s.anchor + ")"
	case s.class == ofTimer:
		return "timer(" + s.typ.Name + ", " + count + ")"
	case s.class == ofChannel:
		return "make(chan " + s.typ.Name + ", " + count + ")"
	case s.class == ofMap && s.typ == nil:
		return "make(map)"
	case s.class == ofMap:
		return "make(" + s.typ.Name + ")"
	case s.isRow:
		return "[" + count + "]" + s.typ.Name
	case s.count != 1:
		return "(" + count + ")" + s.typ.Name
	}
	return s.typ.Name
}

// parseShape undoes String.
func (ts *types) parseShape(text string) shape {
	if anchor, ok := cutCall(text, "elsewhere("); ok {
		return shape{class: ofAnchor, anchor: anchor}
	}
	if inner, ok := cutCall(text, "timer("); ok {
		return ts.parseChannel(ofTimer, inner)
	}
	if inner, ok := cutCall(text, "make(chan "); ok {
		return ts.parseChannel(ofChannel, inner)
	}
	if name, ok := cutCall(text, "make("); ok {
		if name == "map" {
			return shape{class: ofMap}
		}
		if t := ts.defined(name); t.Kind == catalogue.Map {
			return shape{class: ofMap, typ: t}
		}
		fail("%.200s is no map", name)
	}

	s := shape{class: ofMemory, count: 1}
	if end := strings.IndexAny(text, "])"); end > 1 && (text[0] == '[' || text[0] == '(') {
		s.isRow, s.count, text = text[0] == '[', parseCount(text[1:end]), text[end+1:]
	}
	if s.typ = ts.defined(text); s.typ.Kind == catalogue.Array {
		fail("an object has no arrays as its elements; count those of %.200s", s.typ.element.Name)
	}
	return s
}

func (ts *types) parseChannel(c class, text string) shape {
	comma := max(strings.LastIndex(text, ","), 0)
	return shape{class: c, typ: ts.defined(text[:comma]), count: parseCount(strings.TrimSpace(text[comma+1:]))}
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
		fail("%.50q is no number of elements", digits)
	}
	return count
}

// bytesOf returns the stored size of some values of a type. It counts a byte for one that has none.
func bytesOf(t *storedType, values uint64) float64 {
	return float64(values) * float64(t.count) * float64(max(t.layout().Size(), 1))
}

// isSingle reports whether the content of memory is one value, and no list.
func (s shape) isSingle() bool { return s.count == 1 && !s.isRow }

// isLongRow reports whether the line of an object leaves out the zeroes at its end. A slice can also lie in an object that
// is no row.
func (s shape) isLongRow() bool { return s.count > shortArray }

// A use is what the holder of a pointer takes its target for.
type use struct {
	kind      catalogue.Kind // of the holder; Interface for the value in one
	typ       *storedType    // of the target, of a channel's values, or of the map; nil if the state has never had one
	length    uint64         // the values of that type which the holder can reach
	isUntyped bool           // the holder is an unsafe.Pointer
}

// useOf returns that of a pointer, map, channel or function of a type.
func useOf(t *storedType) use {
	switch t.Kind {
	case catalogue.Map:
		return use{kind: t.Kind, typ: t}
	case catalogue.Pointer, catalogue.Chan:
		return use{kind: t.Kind, typ: t.elem(), length: 1, isUntyped: t.Elem == ""}
	default:
		return use{kind: t.Kind}
	}
}

// useInInterface returns that of the pointer in an interface that holds a type.
func useInInterface(t *storedType) use {
	if !t.isPointerShaped {
		return use{kind: catalogue.Interface, typ: t, length: 1}
	}
	if word := t.wordInInterface(); word != nil {
		return useOf(word)
	}
	return use{kind: catalogue.Pointer}
}

// usualShape returns the shape that a reference need not spell out. It may have no class.
func (u use) usualShape() shape {
	switch {
	case u.typ == nil:
	case u.kind == catalogue.Map:
		return shape{class: ofMap, typ: u.typ}
	case u.kind == catalogue.Pointer, u.kind == catalogue.Interface:
		return shape{class: ofMemory, typ: u.typ.element, count: u.typ.count, isRow: u.typ.Kind == catalogue.Array}
	}
	return shape{}
}

// fits reports whether Go could have made a pointer without package unsafe or a conversion. s is the shape of its object.
func (u use) fits(p storedform.Pointer, s shape) bool {
	switch p.To {
	case protocol.ToImage:
		hasNoBytes := u.isUntyped || u.typ != nil && u.typ.isSizeless && u.kind != catalogue.Chan
		return hasNoBytes || u.length == 0 && (u.kind == catalogue.Slice || u.kind == catalogue.String)
	case protocol.ToOwn:
		return true // each copy compares the type of the name with its own
	case protocol.ToType:
		return u.kind == catalogue.Pointer
	}

	switch u.kind {
	case catalogue.Map:
		return p.Address == 0 && s.class == ofMap && (s.typ == nil || s.typ.Key == u.typ.Key && isSameOrWidened(s.typ.Elem, u.typ.Elem))
	case catalogue.Chan:
		return p.Address == 0 && (s.class == ofChannel || s.class == ofTimer) && s.typ == u.typ
	case catalogue.Func:
		return p.Address == 0 && s.class == ofMemory && (s.typ.Name == catalogue.FuncValue || strings.HasPrefix(s.typ.Name, "closure{"))
	case catalogue.Weak:
		return s.class == ofAnchor
	default:
		return u.isUntyped || s.class == ofAnchor || s.class == ofMemory && u.typ != nil && u.fitsMemory(p.Address, s)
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
	if s.count == 0 {
		return u.typ.isSizeless
	}
	n, value, within := s.typ.layout().AtAddress(s.count, address)
	if n == nil || n.Type == nil {
		return false
	}

	rest := n.Len - value%n.Len
	if n.Parent == nil {
		rest = s.count - value
	}
	element, needed := u.typ.element, float64(u.length)*float64(u.typ.count)
	if within == 0 && (n.Type == element.Type || isSameOrWidened("[]"+n.Type.Name, "[]"+element.Name)) {
		return needed <= float64(rest)
	}
	return storedform.IsPlain(n.Type) && storedform.IsPlain(element.Type) && needed*float64(element.Size) <= float64(rest*n.Size-within)
}

// isSameOrWidened reports whether two types differ at most in the width of their numbers.
func isSameOrWidened(a, b string) bool {
	_, isWider := catalogue.Widen(a, b)
	_, isNarrower := catalogue.Widen(b, a)
	return a == b || isWider || isNarrower
}

// hasAddress reports whether a copy could follow a pointer into an object.
func (s shape) hasAddress(address uint64) bool {
	if address == 0 || s.class == ofAnchor {
		return true
	}
	if s.class != ofMemory || s.count == 0 {
		return false
	}
	n, _, _ := s.typ.layout().AtAddress(s.count, address)
	return n != nil
}

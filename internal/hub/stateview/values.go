package stateview

// This file gives stored values the operations of package reflect.

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A value is a place in a memory, with a type. The zero value stands for what is not stored.
type value struct {
	*memory
	typ   *catalogue.Type // may be an array of the node's values
	node  *catalogue.Node
	index uint64 // among the node's values
	skew  uint64 // bytes from there on, for numbers that package unsafe has given another type
}

// A member is a root, a field or an entry, by its name.
type member struct {
	name  string
	value value
}

func (v value) exists() bool { return v.memory != nil }

func (v value) kind() catalogue.Kind {
	if !v.exists() {
		return 0
	}
	return v.typ.Kind
}

func (v value) place() uint64    { return v.node.Place(v.elements, v.index) + v.skew }
func (v value) leaf() leaf       { return v.leafAt(v.place()) }
func (v value) unsigned() uint64 { return v.numberAt(v.place(), v.typ.Size) }

func (v value) signed() int64 {
	unused := 64 - 8*v.typ.Size
	return int64(v.unsigned()) << unused >> unused
}

// apart returns a number that did not fit its place, and its kind. That is 0 if the place has the value.
func (v value) apart() (kind catalogue.Kind, bits uint64) {
	key := catalogue.WideKey(v.place())
	number, isChanged := v.changedApart[key]
	switch {
	case isChanged:
	case v.object.ID != 0:
		copy(number[:], v.object.Fact(key))
	case v.blocks[key/protocol.BlockSize] != nil:
		v.readInto(number[:], key)
	}
	return catalogue.Kind(number[0]), binary.LittleEndian.Uint64(number[1:])
}

func (v value) float(offset, size uint64) float64 {
	if kind, bits := v.apart(); kind == catalogue.Float {
		return math.Float64frombits(bits)
	}

	bits := v.numberAt(v.place()+offset, size)
	if size == 4 {
		return float64(math.Float32frombits(uint32(bits)))
	}
	return math.Float64frombits(bits)
}

// formatInteger formats a value that is an integer or a bool.
func (v value) formatInteger() string {
	if kind, bits := v.apart(); kind == catalogue.Int {
		return strconv.FormatInt(int64(bits), 10)
	} else if kind == catalogue.Uint {
		return strconv.FormatUint(bits, 10)
	}

	switch v.kind() {
	case catalogue.Bool:
		return strconv.FormatBool(v.unsigned() != 0)
	case catalogue.Int, catalogue.Counter:
		return strconv.FormatInt(v.signed(), 10)
	default:
		return strconv.FormatUint(v.unsigned(), 10)
	}
}

// typeNamed returns a type, or nil. Copies need not define an array that only a pointer or a slice leads to, so it
// adds that to the reader's own catalogue, if the name says enough.
func (r *reader) typeNamed(name string) *catalogue.Type {
	if t := r.catalogue.Type(name); t != nil || len(name) > longestName {
		return t
	}

	digits, element, _ := strings.Cut(strings.TrimPrefix(name, "["), "]")
	if length, err := strconv.ParseUint(digits, 10, 64); err == nil && r.typeNamed(element) != nil {
		r.catalogue.Add((&catalogue.Definition{Name: name, Kind: catalogue.Array, Size: length, Elem: element}).Entry())
	}
	return r.catalogue.Type(name)
}

// valueOf returns the value that a list of changes makes.
func (r *reader) valueOf(t *catalogue.Type, changes []byte) value {
	element, count := t.Elements()
	m := r.newMemory(heap.Object{}, element, count)
	m.decode(changes)
	return value{memory: m, typ: t, node: m.form.Top}
}

// roots returns the variables of the state, by name.
func (r *reader) roots() (roots []member) {
	for _, root := range r.heap.Roots() {
		if root.IsVariable && !protocol.IsDutyRoot(root.Path) {
			t := r.catalogue.Type(r.fact(catalogue.Root, root.Path))
			roots = append(roots, member{root.Path, r.follow(pointer{to: protocol.ToObject, target: root.Object}, t)})
		}
	}
	slices.SortFunc(roots, func(a, b member) int { return strings.Compare(a.name, b.name) })
	return roots
}

// follow returns what a pointer leads to. That has the declared type, if there is one and the stored value fits it.
func (r *reader) follow(p pointer, declared *catalogue.Type) value {
	if p.to == protocol.ToImage && !p.isNil() && declared != nil {
		return r.valueOf(declared, nil) // it has no size
	}
	if p.to != protocol.ToObject {
		return value{}
	}

	v := value{memory: r.memoryOf(p.target)}
	if v.exists() {
		v.node, v.index, v.skew = v.form.AtAddress(v.elements, p.address)
	}
	if v.node == nil || v.node.Type == nil {
		return value{}
	}

	if v.typ = v.node.Type; declared != nil {
		switch element, _ := declared.Elements(); {
		case isWidened(element, v.typ) && element != declared:
			return value{} // the catalogue has no array of those numbers
		case isWidened(element, v.typ):
		case element.Kind == v.typ.Kind || element.Kind.IsNumber() && v.typ.Kind.IsNumber():
			v.typ = declared
		}
	}
	return v
}

// isWidened reports whether a build may have widened the slices of one type to those of the other. An object then has
// the width of its maker, whatever a field says.
func isWidened(a, b *catalogue.Type) bool {
	_, isWider := catalogue.Widen("[]"+a.Name, "[]"+b.Name)
	_, isNarrower := catalogue.Widen("[]"+b.Name, "[]"+a.Name)
	return isWider || isNarrower
}

// fields returns the shared fields of a struct.
func (v value) fields() []member {
	fields := make([]member, 0, len(v.node.Fields))
	for _, n := range v.node.Fields {
		if v.work++; n.Type != nil {
			fields = append(fields, member{n.Name, value{memory: v.memory, typ: n.Declared, node: n, index: v.index * n.Len}})
		}
	}
	return fields
}

// field returns the zero value unless v is a struct that shares such a field.
func (v value) field(name string) value {
	if v.kind() == catalogue.Struct {
		for _, f := range v.fields() {
			if f.name == name {
				return f.value
			}
		}
	}
	return value{}
}

// elem returns the value that a pointer or function leads to, or that an interface holds.
func (v value) elem() value {
	l := v.leaf()
	switch v.kind() {
	case catalogue.Pointer:
		// Without its type, an array could not be told from its first element.
		t := v.typeNamed(v.typ.Elem)
		target := v.follow(l.pointer, t)
		if t == nil && v.typ.Elem != "" && target.exists() && target.elements*target.node.Len > 1 {
			return value{}
		}
		return target
	case catalogue.Func:
		return v.follow(l.pointer, nil)
	default:
	}

	t := v.catalogue.TypeAt(l.number)
	if t == nil {
		return value{}
	}
	if !v.isPointerShaped(t) {
		return v.follow(l.pointer, t)
	}
	held := v.valueOf(t, nil)
	held.setLeaf(leaf{pointer: l.pointer})
	return held
}

// isPointerShaped reports whether an interface holds the values of a type in place of its pointer.
func (r *reader) isPointerShaped(t *catalogue.Type) bool {
	return r.fact(catalogue.Needed, t.Name) == "a single pointer"
}

func (r *reader) fact(subject catalogue.Subject, name string) string {
	return r.catalogue.FactAt(r.catalogue.Number(subject, name)).Value
}

// mostIndirections ends a cycle of pointers that has no struct or collection in it.
const mostIndirections = 16

// resolve looks through pointers, interfaces and wrappers, as far as they lead to stored values. It also returns the
// type in the first interface, or nil.
func (v value) resolve() (resolved value, dynamic *catalogue.Type) {
	for range mostIndirections {
		next := v.inner()
		if v.kind() == catalogue.Interface && dynamic == nil {
			dynamic = next.typ
		}

		if !next.exists() {
			break
		}
		v = next
	}
	return v, dynamic
}

// inner takes one step of resolve, and returns the zero value at the end.
func (v value) inner() value {
	switch v.kind() {
	case catalogue.Pointer, catalogue.Func, catalogue.Interface:
		return v.elem()
	case catalogue.Struct:
		return v.unwrap()
	default:
		return value{}
	}
}

// asObject returns the object of a map or a channel, and reports whether it is stored.
func (v value) asObject() (heap.Object, bool) {
	class := protocol.Map
	if v.kind() == catalogue.Chan {
		class = protocol.Channel
	}

	p := v.leaf().pointer
	o, ok := v.heap.Find(p.target)
	if changed := v.draft.changedMap(p.target); changed != nil {
		o, ok = changed.Object, true
	}
	return o, ok && p.to == protocol.ToObject && o.Class == class
}

// A sequence is the elements of an array, a slice, a string or a channel's buffer.
type sequence struct {
	length uint64
	at     func(i uint64) value     // nil for a string
	bytes  func(i, n uint64) []byte // nil unless the elements are bytes
}

// sequence returns the elements of a value, and reports whether it has some that are stored, or is empty and not nil.
func (v value) sequence() (sequence, bool) {
	switch v.kind() {
	case catalogue.Array:
		length := v.typ.Size
		v.typ = v.catalogue.Type(v.typ.Elem)
		return v.row(length), true

	case catalogue.Slice:
		p, t, length := v.leaf().pointer, v.typeNamed(v.typ.Elem), v.numberAt(v.place()+wordSize, wordSize)
		if length == 0 && t != nil {
			return v.valueOf(t, nil).row(0), !p.isNil()
		}
		if length == 0 {
			return sequence{}, !p.isNil()
		}
		if first := v.follow(p, t); first.exists() && t != nil && (first.typ == t || isWidened(t, first.typ)) {
			return first.row(length), true
		}

	case catalogue.String:
		l := v.leaf()
		if l.number == uint64(len(l.text)) {
			return sequence{length: l.number, bytes: func(i, n uint64) []byte { return l.text[i : i+n] }}, true
		}
		if first := v.follow(l.pointer, nil); first.kind().IsNumber() {
			return sequence{length: l.number, bytes: first.bytesFrom}, true
		}

	case catalogue.Chan:
		o, ok := v.asObject()
		t, _ := v.parseShape(o.Shape)
		_, length := describeBuffer(o)
		return sequence{length: length, at: func(i uint64) value { return v.valueOf(t, v.heap.Buffered(o, i)) }}, ok

	default:
	}
	return sequence{}, false
}

// describeBuffer reads a channel's fact. Only that has the length if the values have no size.
func describeBuffer(o heap.Object) (isClosed bool, length uint64) {
	r := protocol.Reader{Rest: o.Fact(0)}
	isClosed, _, length = r.Bool(), r.Uint(), r.Uint()
	return isClosed, length
}

// row returns the sequence that begins with v.
func (v value) row(length uint64) sequence {
	element, count := v.typ.Elements()
	s := sequence{length: length, at: func(i uint64) value {
		next := v
		if element.Kind.IsNumber() {
			next.skew += i * count * element.Size
		} else {
			next.index += i * count
		}
		return next
	}}

	if v.typ.Name == "uint8" {
		s.bytes = v.bytesFrom
	}
	return s
}

func (v value) bytesFrom(i, n uint64) []byte {
	b := make([]byte, n)
	v.readInto(b, v.place()+i)
	return b
}

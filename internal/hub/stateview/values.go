package stateview

// This file gives stored values the operations of package reflect.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A value is a place in a memory, with a type. The zero value stands for what is not stored.
type value struct {
	*memory
	storedform.Spot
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
	return v.Type.Kind
}

func (v value) place() uint64             { return v.Place(v.Spot) }
func (v value) leaf() storedform.Leaf     { return v.Leaf(v.Spot) }
func (v value) number() storedform.Number { return v.Number(v.Spot) }
func (v value) unsigned() uint64          { return v.Uint(v.place(), v.Type.Size) }

// formatInteger formats a value that is an integer or a bool.
func (v value) formatInteger() string {
	switch n := v.number(); n.Kind {
	case catalogue.Bool:
		return strconv.FormatBool(n.Uint() != 0)
	case catalogue.Int, catalogue.Counter:
		return strconv.FormatInt(n.Int(), 10)
	default:
		return strconv.FormatUint(n.Uint(), 10)
	}
}

// valueOf returns the value that a list of changes makes.
func (r *reader) valueOf(t *storedform.Type, changes []byte) value {
	m := r.newMemory(t, t.Count)
	m.decode(changes)
	return value{m, t.Start()}
}

// roots returns the variables of the state, by name.
func (r *reader) roots() (roots []member) {
	for _, root := range r.heap.Roots() {
		if root.IsVariable && !protocol.IsDutyRoot(root.Path) {
			t := r.catalogue.Defined(r.catalogue.Fact(catalogue.Root, root.Path))
			roots = append(roots, member{root.Path, r.follow(storedform.ToObject(root.Object), t)})
		}
	}
	slices.SortFunc(roots, func(a, b member) int { return strings.Compare(a.name, b.name) })
	return roots
}

// follow returns what a pointer leads to. That has the declared type, if there is one and the stored value fits it.
func (r *reader) follow(p storedform.Pointer, declared *storedform.Type) value {
	if p.To == protocol.ToImage && !p.IsNil() && declared != nil {
		return r.valueOf(declared, nil) // it has no size
	}
	if p.To != protocol.ToObject {
		return value{}
	}

	m := r.memoryOf(p.Target)
	if m == nil {
		return value{}
	}
	spot, isShared := m.At(p.Address)
	if !isShared {
		return value{}
	}

	v := value{m, spot}
	if declared != nil {
		switch element := declared.Element; {
		case isWidened(element, v.Type) && element != declared:
			return value{} // the catalogue has no array of those numbers
		case isWidened(element, v.Type):
		case element.Kind == v.Type.Kind || element.Kind.IsNumber() && v.Type.Kind.IsNumber():
			v.Type = declared
		}
	}
	return v
}

// isWidened reports whether a build may have widened the slices of one type to those of the other.
func isWidened(a, b *storedform.Type) bool { return storedform.IsWidened("[]"+a.Name, "[]"+b.Name) }

// fields returns the shared fields of a struct.
func (v value) fields() []member {
	fields := make([]member, 0, len(v.Node.Fields))
	for _, n := range v.Node.Fields {
		if v.catalogue.Work++; n.Type != nil {
			fields = append(fields, member{n.Name, value{v.memory, v.Member(n)}})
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
		t := v.Type.ElemType()
		target := v.follow(l.Pointer, t)
		if t == nil && v.Type.Elem != "" && target.exists() && target.Elements*target.Node.Len > 1 {
			return value{}
		}
		return target
	case catalogue.Func:
		return v.follow(l.Pointer, nil)
	default:
	}

	t := v.catalogue.Numbered(l.Number)
	if t == nil {
		return value{}
	}
	if !t.IsPointerShaped {
		return v.follow(l.Pointer, t)
	}
	held := v.valueOf(t, nil)
	held.SetLeaf(0, storedform.Leaf{Pointer: l.Pointer})
	return held
}

// mostIndirections ends a cycle of pointers that has no struct or collection in it.
const mostIndirections = 16

// resolve looks through pointers, interfaces and wrappers, as far as they lead to stored values. It also returns the
// type in the first interface, or nil.
func (v value) resolve() (resolved value, dynamic *storedform.Type) {
	for range mostIndirections {
		next := v.inner()
		if v.kind() == catalogue.Interface && dynamic == nil {
			dynamic = next.Type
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

	p := v.leaf().Pointer
	o, ok := v.heap.Find(p.Target)
	if changed := v.draft.changedMap(p.Target); changed != nil {
		o, ok = changed.Object, true
	}
	return o, ok && p.To == protocol.ToObject && o.Class == class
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
		return value{v.memory, v.First()}.row(v.Type.Size), true

	case catalogue.Slice:
		p, t := v.leaf().Pointer, v.Type.ElemType()
		length, capacity := v.Bounds(v.Spot)
		if length > capacity {
			break // a data race has torn the header, so its length may be that of another array
		}
		if length == 0 && t != nil {
			return v.valueOf(t, nil).row(0), !p.IsNil()
		}
		if length == 0 {
			return sequence{}, !p.IsNil()
		}
		if first := v.follow(p, t); first.exists() && t != nil && (first.Type == t || isWidened(t, first.Type)) {
			return first.row(length), true
		}

	case catalogue.String:
		l := v.leaf()
		if l.HasText() {
			return sequence{length: l.Number, bytes: func(i, n uint64) []byte { return l.Text[i : i+n] }}, true
		}
		if first := v.follow(l.Pointer, nil); first.kind().IsNumber() {
			return sequence{length: l.Number, bytes: first.bytesFrom}, true
		}

	case catalogue.Chan:
		o, ok := v.asObject()
		if !ok {
			break
		}
		t, length := v.catalogue.ShapeOf(o).Type, storedform.BufferOf(o).Length
		return sequence{length: length, at: func(i uint64) value { return v.valueOf(t, v.heap.Buffered(o, i)) }}, true

	default:
	}
	return sequence{}, false
}

// row returns the sequence that begins with v.
func (v value) row(length uint64) sequence {
	s := sequence{length: length, at: func(i uint64) value { return value{v.memory, v.After(i)} }}
	if v.Type.IsByte() {
		s.bytes = v.bytesFrom
	}
	return s
}

func (v value) bytesFrom(i, n uint64) []byte {
	return v.AppendNumbers(make([]byte, 0, n), v.place()+i, n)
}

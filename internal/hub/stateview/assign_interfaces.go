package stateview

// This file assigns to interfaces. The catalogue has no methods, so the hub learns from the state itself which types an
// interface can hold.

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// openInterface returns a copy of the value in an interface, and the function that stores the copy if it has changed.
// The value itself must stay, because Go shares it between interfaces.
func (e *editor) openInterface(v value) (held value, writeBack func()) {
	stored := v.elem()
	if !stored.exists() {
		return stored, func() {}
	}

	held = e.valueOf(stored.Type, nil)
	e.copyValue(held, stored)
	held.isChanged = false
	return held, func() {
		if held.isChanged {
			e.putInInterface(v, e.catalogue.Numbered(v.leaf().Number), held)
		}
	}
}

func (e *editor) putInInterface(v value, t *storedform.Type, held value) {
	l := storedform.Leaf{Number: t.Number}
	if t.IsPointerShaped {
		l.Pointer = held.leaf().Pointer
	} else {
		l.Pointer = e.pointTo(held, t.Kind == catalogue.Array)
	}
	e.putLeaf(v, l)
}

func (e *editor) setInterface(v value, l *literal) {
	if l.ref != nil && slices.ContainsFunc(l.ref.values, func(from value) bool { return from.Type == v.Type }) && !v.isInAtomicValue() {
		e.setReference(v, l.ref)
		return
	}

	t, inner := e.chooseType(v, l)
	e.at.owners = nil
	if t.Number == v.leaf().Number {
		if held, writeBack := e.openInterface(v); held.exists() {
			e.setVisible(held, inner)
			writeBack()
			return
		}
	}

	e.differ()
	e.checkFitsInterface(v, t)
	held := e.newValue(t)
	e.setVisible(held, inner)
	e.putInInterface(v, t, held)
}

// chooseType returns the type that JSON means for an interface, and the JSON for the value of that type.
func (e *editor) chooseType(v value, l *literal) (*storedform.Type, *literal) {
	inner := l.without("$type")
	if value := l.member("$value"); value != nil && len(inner.members) == 1 {
		inner = value
	}
	inner.isOutermost = false // a word such as 7 may be meant as a number

	switch name, present := l.member("$type"), e.catalogue.Numbered(v.leaf().Number); {
	case name != nil:
		return e.findType(name.text()), inner
	case l.ref != nil:
		return l.ref.dynamic, inner
	case present != nil:
		return present, inner
	}

	e.differ()
	switch {
	case inner.isString() || inner.member("$base64") != nil:
		return e.knownType("string"), inner
	case inner.isBool():
		return e.knownType("bool"), inner
	}
	e.refuse(status.BadRequest, `is an interface without a value, so the JSON must name a type: {"$type": "int", "$value": 7}, `+
		`or for a struct {"$type": "*main.cart", …}`)
	return nil, nil
}

// findType returns the type with a name that a user has written.
func (e *editor) findType(name string) *storedform.Type {
	names := []string{name}
	for _, rules := range e.renamings() {
		names = append(names, rules.StoredName(name))
	}
	for _, name := range names {
		if t := e.catalogue.Defined(name); t != nil {
			return t
		}
	}

	var known []string
	for _, t := range e.catalogue.Types {
		known = append(known, t.Name)
	}
	e.refuse(status.NotFound, "cannot hold a %.300q: no copy has stored that type%s", name, status.SuggestNames(name, known))
	return nil
}

func (v value) isInAtomicValue() bool {
	return v.Node.Parent != nil && v.Node.Parent.Type.Name == "sync/atomic.Value"
}

// checkFitsInterface precedes the first value of a type in an interface.
func (e *editor) checkFitsInterface(v value, t *storedform.Type) {
	isPredeclared := (t.Kind.IsNumber() || t.Kind == catalogue.String) && !strings.Contains(t.Name, ".")
	switch present := e.catalogue.Numbered(v.leaf().Number); {
	case t.Kind == catalogue.Interface:
		e.refuse(status.BadRequest, "cannot hold a %s, which is an interface itself", t.Name)
	case !isPredeclared && e.catalogue.Fact(catalogue.Needed, t.Name) == "":
		e.refuse(status.Conflict, "cannot hold a %s: no copy has put one into an interface yet, so a build may lack its methods", t.Name)
	case present != nil && present != t && v.isInAtomicValue():
		e.refuse(status.BadRequest, "is an atomic.Value with a %s, and the program's next Store would panic if it had another type", present.Name)
	case v.Type.Name != "interface {}" && !e.hasInInterface(v.Type, t):
		e.refuse(status.Conflict, "is a %s, and the hub has found no such interface with a %s in the state, so it cannot determine whether that type has the methods", v.Type.Name, t.Name)
	}
}

// hasInInterface searches the state, breadth first and for a bounded time, for an interface of one type that holds another.
func (e *editor) hasInInterface(static, dynamic *storedform.Type) bool {
	const mostValues, mostOfCollection = 10_000, 200

	pair := [2]*storedform.Type{static, dynamic}
	queue, visited := slices.Clone(e.containers), map[identity]bool{}
	slices.Reverse(queue) // the siblings are the likeliest
	for _, root := range e.roots() {
		queue = append(queue, root.value)
	}

	for i := 0; i < min(len(queue), mostValues) && !e.implements[pair]; i++ {
		v := queue[i]
		if e.spend(); !v.exists() || v.isHidden() || visited[v.identity()] {
			continue
		}
		visited[v.identity()] = v.identity().object != 0

		switch v.kind() {
		case catalogue.Interface:
			e.implements[[2]*storedform.Type{v.Type, e.catalogue.Numbered(v.leaf().Number)}] = true
			queue = append(queue, v.elem())
		case catalogue.Pointer:
			queue = append(queue, v.elem())
		case catalogue.Struct:
			for _, f := range v.fields() {
				queue = append(queue, f.value)
			}
		case catalogue.Map:
			if m, ok := v.asMap(); ok {
				end := len(queue) + mostOfCollection
				m.scan(0, func(one entry) bool {
					queue = append(queue, m.element(one))
					return len(queue) < end
				})
			}
		default:
			if s, ok := v.sequence(); ok && s.bytes == nil {
				for j := range min(s.length, mostOfCollection) {
					queue = append(queue, s.at(j))
				}
			}
		}
	}
	return e.implements[pair]
}

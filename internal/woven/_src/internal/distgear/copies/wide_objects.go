package copies

// This file gives objects the wider numbers that this build has for their elements.
//
// Other fields may still lead to objects of the narrow type, and the hub may send an object before any pointer to it.
// So such an object is undecided until the first pointer arrives, and is then made anew if that wants it wider.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

type viewKey struct {
	typ    *abi.Type
	stored *catalogue.Type
}

func (c *layoutCache) newView(key viewKey) *layout {
	if c.views[key] == nil {
		view := *layoutOf(key.typ)
		view.stored, view.form, view.shapes = key.stored, nil, nil
		c.views[key] = &view
	}
	return c.views[key]
}

// viewOf returns the layout of a type whose values are stored as those of another, or of itself.
func viewOf(t *abi.Type, stored *catalogue.Type) *layout {
	if stored.Name == storedName(t) {
		return layoutOf(t)
	}
	return layouts.newView(viewKey{t, stored})
}

// layoutAtArrival is layoutOf for the elements of an object that the hub declares.
func layoutAtArrival(t *abi.Type) *layout {
	if len(widenings.targets) == 0 || widenings.targets[storedName(t)] == nil {
		return layoutOf(t)
	}
	l := layouts.newView(viewKey{t, storedType(t)})
	l.isUndecided = true
	return l
}

// hasWiderNumbers reports whether the layout is that of a row of numbers, which are wider than the stored ones.
func (l *layout) hasWiderNumbers() bool { return hasWidenings() && formOf(l).top.isWider }

// mayWidenArrays reports whether some objects have to be converted, which a lazy array cannot be.
func (x *wideningSet) mayWidenArrays() bool {
	for _, w := range x.all {
		if isNamedNumber := w.Name == w.Owner && !w.IsInMap; w.IsIndirect || isNamedNumber {
			return true
		}
	}
	return false
}

func refuseLazyWidening(t *abi.Type) {
	refuseState([]string{"another build has begun to store large slices whose elements this build has widened to " + storedName(t) + "; start this copy again"})
}

// widenedLayoutInSpine returns the layout for a declared object that takes the place of one of this copy, if that has
// wider numbers. Otherwise it returns nil.
func widenedLayoutInSpine(id uint64, class protocol.Class, typeNumber uint64) *layout {
	if !hasWidenings() || joining.pairs[id] == nil || class != protocol.Array && class != protocol.Growing {
		return nil
	}
	own, isMemory := describePrivate(joining.pairs[id].start).Stored.(*shape)
	if !isMemory {
		return nil
	}

	t, stored := own.layout.typ, names.TypeAt(typeNumber)
	if _, isWider := catalogue.Widen(stored.Name, storedName(t)); !isWider {
		return nil
	}
	return viewOf(t, stored)
}

// narrowerElements returns the stored type of the numbers in a type, if this build has others in their place.
func narrowerElements(stored *catalogue.Type, own *abi.Type) *catalogue.Type {
	if !hasWidenings() || stored == nil || own == nil || !typeinfo.IsNumberOrBool(own.Kind()) {
		return nil
	}
	stored, _ = stored.Elements()
	if stored.Name == storedName(own) && stored.Size == uint64(own.Size()) {
		return nil
	}
	return stored
}

// findNarrowerTarget sets the field storedTarget of a pointer, a slice or a map.
func (p *part) findNarrowerTarget() {
	switch {
	case !hasWidenings():
	case p.kind != catalogue.Map && p.Type.Elem == "" && p.target != nil: // in an atomic.Pointer
		p.storedTarget = narrowerElements(names.Type(storedName(p.target)), p.target)
	case p.kind != catalogue.Map:
		p.storedTarget = narrowerElements(names.Type(p.Type.Elem), p.target)
	case p.Type.Elem != storedName(p.typ.Elem()):
		p.storedTarget = p.Type
	}
}

// A pointee is what the type of a pointer says about its target.
type pointee struct {
	typ    *abi.Type       // without arrays; nil if the type does not say
	stored *catalogue.Type // of the numbers or the map, if this build has widened them

	mapType *abi.Type // if it is a map
}

func (p *part) pointee() pointee {
	if p.kind == catalogue.Map {
		return pointee{stored: p.storedTarget, mapType: p.typ}
	}
	return pointee{typ: p.target, stored: p.storedTarget}
}

// pointeeOfBox is for an interface with a value of a type that is no single pointer.
func pointeeOfBox(t *abi.Type) pointee {
	return pointee{typ: elementOf(t), stored: narrowerElements(storedType(t), elementOf(t))}
}

// pointeeInInterface is for an interface with a value of any type.
func pointeeInInterface(t *abi.Type) pointee {
	if !hasWidenings() {
		return pointee{}
	}
	if !t.IsDirectIface() {
		return pointeeOfBox(t)
	}

	word := formOf(layoutOf(t)).outermost(0)
	for word.descend() {
	}
	return word.pointee()
}

// fit prepares an object for a stored pointer into it.
func (to pointee) fit(o *member.Object, address uint64) {
	to.fitMap(o)
	m, isMemory := memoryOf(o)
	if !isMemory {
		return
	}

	if m.layout.isUndecided {
		m = m.decideWidth(to.typ)
	}
	if offset, exists := offsetOfAddress(o, address); exists && to.typ != nil && typeinfo.IsNumberOrBool(to.typ.Kind()) {
		if s := m.innermost(offset); (to.stored != nil || s.isWider) && s.size != to.typ.Size() {
			refuseTwoWidths(s, to.typ)
		}
	}
}

func refuseTwoWidths(s spot, target *abi.Type) {
	refuseState([]string{"a stored pointer or slice treats " + s.FullName() + " as " + storedName(target) + ", and this build has widened only one of them; widen both alike"})
}

// decideWidth ends the time in which an object is undecided, and returns it with its new shape. No goroutine can see
// it yet.
func (m memory) decideWidth(target *abi.Type) memory {
	stored := m.layout.stored
	if !lite.Contains(widenings.targets[stored.Name], target) {
		// The object keeps its size: after a graft it may have less room than its maker's elements need.
		m.Reshape(m.layout.typ, m.Size(), layoutOf(m.layout.typ).shapeOf(m.elements, m.isRow))
		return asMemory(m.Object)
	}
	if m.Size() > largestClass && runtime.DGIsLazy(m.Address()) {
		refuseLazyWidening(target)
	}

	// The content that has arrived so far is converted, number by number.
	wide := viewOf(target, stored).shapeOf(m.elements, m.isRow)
	address, element := runtime.DGNew(target, wide.size()), formOf(wide.layout).top
	for i := range uintptr(m.elements) {
		var bits uint64
		copy(lite.BytesAt(unsafe.Pointer(&bits), wordSize), lite.BytesAt(unsafe.Add(m.Address(), i*uintptr(stored.Size)), uintptr(stored.Size)))
		element.store(unsafe.Add(address, i*target.Size()), extend(bits, stored.AsNumber()), false)
	}

	m.MoveTo(address, target, wide.size(), wide)
	return memory{m.Object, wide}
}

// asStored gives the shape of a private object the narrow numbers that other builds expect behind the pointer. Once those
// builds are gone, new objects are stored as they are.
func (to pointee) asStored(s *shape) *shape {
	if to.stored != nil && s.layout.typ == to.typ && !widenings.outgrown[numberOf(to.typ)] {
		return viewOf(to.typ, to.stored).shapeOf(s.elements, s.isRow)
	}
	return s
}

// checkWidth precedes the store of a pointer into an object, which may have been shared by way of another field.
func (to pointee) checkWidth(o *member.Object, p unsafe.Pointer) {
	to.fitMap(o)
	m, isMemory := memoryOf(o)
	if !isMemory || to.typ == nil || !typeinfo.IsNumberOrBool(to.typ.Kind()) {
		return
	}

	switch s := m.innermost(offsetIn(o, p)); {
	case to.stored == nil && !s.isWider:
	case s.size != to.typ.Size():
		refuseTwoWidths(s, to.typ)
	case to.stored == nil || to.stored.Size != s.Size:
		widenings.outgrow(numberOf(to.typ))
	}
}

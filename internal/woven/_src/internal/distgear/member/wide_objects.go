package member

// This file gives objects the wider numbers that this build has for their elements.
//
// Other fields may still lead to objects of the narrow type, and the hub may send an object before any pointer to it.
// So such an object is undecided until the first pointer arrives, and is then made anew if that wants it wider.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

type viewKey struct {
	typ    *abi.Type
	stored *catalogue.Type
}

// views has the layouts of types that are stored as other ones. With its own stored type, a type is undecided.
var views = map[viewKey]*layout{}

func newView(key viewKey) *layout {
	if views[key] == nil {
		view := *layoutOf(key.typ)
		view.stored, view.form, view.shapes = key.stored, nil, nil
		views[key] = &view
	}
	return views[key]
}

// viewOf returns the layout of a type whose values are stored as those of another, or of itself.
func viewOf(t *abi.Type, stored *catalogue.Type) *layout {
	if stored.Name == storedName(t) {
		return layoutOf(t)
	}
	return newView(viewKey{t, stored})
}

// layoutAtArrival is layoutOf for the elements of an object that the hub declares.
func layoutAtArrival(t *abi.Type) *layout {
	if len(widenings.targets) == 0 || widenings.targets[storedName(t)] == nil {
		return layoutOf(t)
	}
	l := newView(viewKey{t, storedType(t)})
	l.isUndecided = true
	return l
}

// hasWiderNumbers reports whether the layout is that of a row of numbers, which are wider than the stored ones.
func (l *layout) hasWiderNumbers() bool { return hasWidenings() && formOf(l).top.isWider }

// mayWidenArrays reports whether some objects have to be converted, which a lazy array cannot be.
func mayWidenArrays() bool {
	for _, w := range widenings.all {
		if isNamedNumber := w.Name == w.Owner && !w.IsInMap; w.IsIndirect || isNamedNumber {
			return true
		}
	}
	return false
}

func refuseLazyWidening(t *abi.Type) {
	refuseState([]string{"another build has begun to store large slices whose elements this build has widened to " + storedName(t) + "; start this copy again"})
}

// widenedShapeInSpine returns the shape for an object that takes the place of one of this copy, if that is wider.
func widenedShapeInSpine(id uint64, encoded []byte) *shape {
	if !hasWidenings() || joining.pairs[id] == nil {
		return nil
	}
	own, r := joining.pairs[id].describe(), protocol.Reader{Rest: encoded}
	if class, _ := protocol.Class(r.Byte()), r.Uint(); own.bytesOnCards() == 0 || class != protocol.Array && class != protocol.Growing {
		return nil
	}

	t, stored := own.layout.typ, names.TypeAt(r.Uint())
	if _, isWider := catalogue.Widen(stored.Name, storedName(t)); !isWider {
		return nil
	}
	return memoryShape(viewOf(t, stored), uintptr(r.Uint())*t.Size(), r.Bool())
}

// narrowerElements returns the stored type of the numbers in a type, if this build has others in their place.
func narrowerElements(stored *catalogue.Type, own *abi.Type) *catalogue.Type {
	if !hasWidenings() || stored == nil || own == nil || !isNumberOrBool(own.Kind()) {
		return nil
	}
	if stored, _ = stored.Elements(); stored.Name == storedName(own) && stored.Size == uint64(own.Size()) {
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
func (to pointee) fit(o *object, address uint64) {
	if to.fitMap(o); o.bytesOnCards() == 0 {
		return
	}

	if o.layout.isUndecided {
		o.decideWidth(to.typ)
	}
	if offset, exists := o.offsetOfAddress(address); exists && to.typ != nil && isNumberOrBool(to.typ.Kind()) {
		if s := o.innermost(offset); (to.stored != nil || s.isWider) && s.size != to.typ.Size() {
			refuseTwoWidths(s, to.typ)
		}
	}
}

func refuseTwoWidths(s spot, target *abi.Type) {
	refuseState([]string{"a stored pointer or slice treats " + s.FullName() + " as " + storedName(target) + ", and this build has widened only one of them; widen both alike"})
}

// decideWidth ends the time in which an object is undecided. No goroutine can see it yet.
func (o *object) decideWidth(target *abi.Type) {
	narrowed, stored := *o, o.layout.stored
	if !contains(widenings.targets[stored.Name], target) {
		o.shape = memoryShape(layoutOf(o.layout.typ), o.size, o.isRow)
		return
	}
	if o.isLazy() {
		refuseLazyWidening(target)
	}

	index := runtime.DGFind(o.address).Index
	o.shape = memoryShape(viewOf(target, stored), uintptr(o.elements)*target.Size(), o.isRow)
	o.address = runtime.DGNew(target, o.size)
	table.bytes += uint64(o.size - narrowed.size)

	element := formOf(o.layout).top
	for i := range uintptr(o.elements) {
		var bits uint64
		copy(bytesAt(unsafe.Pointer(&bits), wordSize), bytesAt(unsafe.Add(narrowed.address, i*uintptr(stored.Size)), uintptr(stored.Size)))
		element.store(unsafe.Add(o.address, i*target.Size()), extend(bits, stored.AsNumber()), false)
	}

	runtime.DGUnwatch([]unsafe.Pointer{narrowed.address})
	narrowed.unshare()
	runtime.DGShare(o.address, o.size, index)
	runtime.DGWatch(o.address, o.size, false)
}

// decideWidthForToken precedes the first token of an object, which must not move afterwards.
func (o *object) decideWidthForToken() {
	if o.layout.isUndecided {
		o.decideWidth(nil)
	}
}

// asStored returns the entry for a private object, with the narrow numbers that other builds expect behind the pointer.
// Once those builds are gone, new objects are stored as they are.
func (to pointee) asStored(o object) object {
	if to.stored != nil && o.bytesOnCards() > 0 && o.layout.typ == to.typ && !widenings.outgrown[numberOf(to.typ)] {
		narrowed := *o.shape
		narrowed.layout, narrowed.encoded = viewOf(to.typ, to.stored), ""
		o.shape = &narrowed
	}
	return o
}

// checkWidth precedes the store of a pointer into an object, which may have been shared by way of another field.
func (to pointee) checkWidth(o *object, p unsafe.Pointer) {
	if to.fitMap(o); o.bytesOnCards() == 0 || to.typ == nil || !isNumberOrBool(to.typ.Kind()) {
		return
	}

	switch s := o.innermost(uintptr(o.offsetOf(p))); {
	case to.stored == nil && !s.isWider:
	case s.size != to.typ.Size():
		refuseTwoWidths(s, to.typ)
	case to.stored == nil || to.stored.Size != s.Size:
		outgrow(numberOf(to.typ))
	}
}

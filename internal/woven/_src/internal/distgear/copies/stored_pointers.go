package copies

// This file writes a copy's pointers. None is stored as an address of its build.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// A funcValue is a function without variables. Go can call it like a closure.
type funcValue struct{ code unsafe.Pointer }

var funcValueType = abi.TypeOf(funcValue{})

// nothing returns the address of all values without size.
func nothing() unsafe.Pointer { return runtime.DGNew(nil, 0) }

func storeString(w *protocol.Writer, s stringHeader, place uintptr) {
	switch found := runtime.DGFind(s.data); {
	case s.data == nil:
		s.length = 0
	case runtime.DGInImage(s.data):
		s.length = min(s.length, runtime.DGImageRest(s.data))
	case found.Start != nil && s.length < diff.LongString:
		s.length = min(s.length, uintptr(found.Start)+found.Size-uintptr(s.data)) // its two words may belong to different strings
	case image.WordLeadingTo(found.Start) != 0:
	case found.Start != nil || member.IsStandIn(s.data) || !runtime.DGIsReadable(s.data, s.length):
		diff.BeginChange(w, protocol.ChangeString, place)
		storePointer(w, s.data, abi.TypeOf(byte(0)))
		w.Uint(uint64(s.length))
		return
	}

	member.NoteGrowth(s.length, 0)
	diff.BeginChange(w, protocol.ChangeText, place)
	w.Bytes(lite.BytesAt(s.data, s.length))
}

func storeInterface(w *protocol.Writer, static *abi.Type, words [2]unsafe.Pointer) {
	if words[0] == nil {
		storePointer(w, nil, nil)
		w.Uint(0)
		return
	}

	t := (*abi.Type)(words[0])
	if static.NumMethod() > 0 {
		t = (*abi.ITab)(words[0]).Type
	}
	if t == unknownValueType {
		(*unknownValue)(words[1]).store(w)
		return
	}
	if static.NumMethod() > 0 && layoutOf(static).isShape {
		noteMethods(static, (*abi.ITab)(words[0]))
	}

	number := storedType(t).Number
	relyOnType(catalogue.Needed, t)
	if t.IsDirectIface() {
		word := formOf(layoutOf(t)).outermost(0)
		for word.descend() {
		}
		storeWord(w, word.part, words[1])
	} else {
		storePointerTo(w, boxOf(t, words[1]), pointeeOfBox(t))
	}
	w.Uint(number)
}

// boxOf returns an object with the value of an interface. Go keeps some among its constants, and others under
// another type. The value never changes, so a copy of it will do.
func boxOf(t *abi.Type, p unsafe.Pointer) unsafe.Pointer {
	if p == nil || member.IsStandIn(p) || beginsObjectOf(p, t) {
		return p
	}
	return clone(t, p, 1)
}

// beginsObjectOf reports whether p is the start of an object on the heap with elements of a type.
func beginsObjectOf(p unsafe.Pointer, t *abi.Type) bool {
	found := runtime.DGFind(p)
	if found.Index != 0 {
		if m, isMemory := memoryOf(member.ObjectAt(p, found)); isMemory {
			found.Type = m.layout.typ
		}
	}
	return found.Start == p && elementOf(found.Type) == elementOf(t)
}

func clone(t *abi.Type, p unsafe.Pointer, count uintptr) unsafe.Pointer {
	copied := runtime.DGNew(t, t.Size()*count)
	runtime.DGCopy(t, copied, p, int(count))
	return copied
}

func storeSlice(w *protocol.Writer, slice *part, p unsafe.Pointer, capacity uintptr) {
	switch found := runtime.DGFind(p); {
	case p == nil, found.Index != 0 && capacity > 0:
	case capacity == 0:
		storePointer(w, nothing(), nil) // Go may have left any address there
		return
	case runtime.DGInImage(p) && image.VariableAt(p) == nil, image.WordLeadingTo(found.Start) != 0:
		p = clone(slice.typ.Elem(), p, capacity) // a constant, or a table of the standard library
	case found.Start != nil && slice.target.Size() > 0:
		shareForPointer(p, slice.pointee(), true)
	}
	storePointerTo(w, p, slice.pointee())
}

// storeWord writes a leaf that is one pointer.
func storeWord(w *protocol.Writer, leaf *part, p unsafe.Pointer) {
	if leaf.kind == catalogue.Pointer && typeinfo.IsOpaquePointer(leaf.typ) {
		storePointer(w, p, nil) // its target only seems to have no size
		return
	}

	switch {
	case p == nil || member.IsStandIn(p):
	case leaf.kind == 0:
		p = nil // the only field of a struct in an interface is each copy's own
	case leaf.kind == catalogue.Func && runtime.DGInImage(p) && image.VariableAt(p) == nil:
		p = clone(funcValueType, p, 1)
	case leaf.kind == catalogue.Weak:
		member.ShareWeak(p)
	case leaf.isHandle && symbols.variableOf[p] == "":
		refuseHandle(leaf)
	case leaf.kind == catalogue.Pointer && runtime.DGInImage(p):
		p = lastingTarget(p, leaf)
	}
	storePointerTo(w, p, leaf.pointee())
}

// refuseHandle reports a unique.Handle, which equals none that another copy makes.
func refuseHandle(leaf *part) {
	if isAddress := typeinfo.QualifiedName(leaf.target) == "net/netip.addrDetail"; !isAddress && runtime.DGHasOneActive {
		warnOnce("this copy stores a " + leaf.Parent.Type.Name + ", which equals none that its successor makes; store its value")
		return
	} else if !isAddress {
		fail(image.DescribeCaller() + " stores a " + leaf.Parent.Type.Name + ", which is unique in one copy only; store its value")
	}

	// Any client on the local link can have such an address, and must not be able to end the copy.
	warnOnce("this copy stores a netip.Addr with a zone, which equals no address that another copy parses; store it without the zone, or as text")
}

// storePointer writes a pointer, and shares its object if that is private. target is the type that p leads to, without
// arrays, or nil.
func storePointer(w *protocol.Writer, p unsafe.Pointer, target *abi.Type) {
	storePointerTo(w, p, pointee{typ: target})
}

// storePointerTo is storePointer for a target that this build may have widened.
func storePointerTo(w *protocol.Writer, p unsafe.Pointer, to pointee) {
	target := to.typ
	if isEmpty := target != nil && target.Size() == 0; p == nil || isEmpty || p == nothing() {
		if p != nil && isEmpty {
			relyOnType(catalogue.Needed, target)
		}
		w.Byte(protocol.ToImage)
		w.Bool(p != nil)
		return
	}

	found := runtime.DGFind(p)
	o := member.ObjectAt(p, found)

	// A pointer into a variable may have a name although the variable is shared.
	if o == nil || found.Start == nil && runtime.DGInImage(p) {
		isStored := storeByName(w, p, found, target)
		if isStored {
			return
		}
	}
	if o == nil && ownValues.store(w, p, target) || o != nil && (runtime.DGHasOneActive || runtime.DGInherits) && p != o.Address() && ownValues.storeWithinOwnField(w, o, p, target) {
		return
	}
	if o == nil {
		o = shareForPointer(p, to, false)
	} else if u, isUnknown := o.Stored.(*unknownPointer); isUnknown {
		u.storeWhole(w, offsetIn(o, p))
		return
	}

	if hasWidenings() {
		to.checkWidth(o, p)
	}
	address := uint64(offsetIn(o, p))
	if m, isMemory := memoryOf(o); isMemory {
		address = m.addressOfValue(p, target)
	}
	w.Byte(protocol.ToObject)
	o.WriteID(w)
	w.Uint(address)
}

// storeByName writes a pointer to something that each copy has for itself, or reports false.
func storeByName(w *protocol.Writer, p unsafe.Pointer, found runtime.DGObject, target *abi.Type) bool {
	if t := (*abi.Type)(p); target != nil && layoutOf(target).isType && typeinfo.CanTravel(t) {
		number := storedType(t).Number
		relyOnType(catalogue.Needed, t)
		w.Byte(protocol.ToType)
		w.Uint(number)
		w.Uint(0)
		return true
	}

	start, name := p, symbols.variableOf[p]
	describe := func(unsafe.Pointer) catalogue.Fact {
		return catalogue.Fact{Subject: catalogue.Variable, Name: name, Value: symbols.typeOfSentinel(p)}
	}
	switch word := image.WordLeadingTo(found.Start); {
	case name != "":
	case word != 0:
		start, name = found.Start, bindToBuild(unnamedOnHeap, image.Pointer(uint64(word)))
		warnOfBinding(describeLibraryValue(target))
	case !runtime.DGInImage(p) || image.VariableAt(p) != nil:
		return false
	case runtime.DGIsCode(p):
		describe = symbols.factOfFunction
		if symbols.functionOf[p] == "" {
			warnOfBinding("the function " + runtime.FuncForPC(uintptr(p)).Name())
		}
	default:
		name = bindToBuild(unnamedStatic, p)
		warnOfBinding(describeLibraryValue(target))
	}

	// An offset means nothing to a build that lays the value out differently.
	if start != p && found.Type != nil {
		relyOnType(catalogue.Pinned, found.Type)
	}
	number := symbols.numberOf(start, describe)
	w.Byte(protocol.ToOwn)
	w.Uint(number)
	w.Uint(uint64(uintptr(p) - uintptr(start)))
	return true
}

// shareForPointer shares and returns the private object or variable around p.
func shareForPointer(p unsafe.Pointer, to pointee, isOfSlice bool) *member.Object {
	target := to.typ

	// Each copy has initialised its own variables, so the others get a shared one as an object on the heap.
	switch v := image.VariableAt(p); {
	case v == nil:
	case v.HasName():
		fail(image.DescribeCaller() + " shares a pointer to the variable " + v.Name +
			", of which each copy has its own, and which is not a constant; add " + v.Name + " to roots: in distgear.yaml")
	default:
		judgeNewData(p)
		return to.share(p, false)
	}

	judgeNewData(p)
	switch found := runtime.DGFind(p); {
	case found.Type == target || target == nil || found.Start == nil || found.Unknown:
	case found.Type != nil && layoutOf(found.Type).isShape:
		restoreType(p, target)
	case found.Type == nil && isOfSlice && !target.Pointers() && (uintptr(p)-uintptr(found.Start))%target.Size() == 0:
		runtime.DGUnshare(found.Start, target) // Go allocates some slices without pointers as mere bytes
	}

	return to.share(p, isOfSlice)
}

// share is member.Share for what a pointer leads to. That decides whether the object is a row, and how wide its stored
// numbers are.
func (to pointee) share(p unsafe.Pointer, isOfSlice bool) *member.Object {
	o := member.Describe(p, runtime.DGFind(p))
	if s := naturalShape(&o); s != nil {
		if isOfSlice && !s.isRow && s.layout.typ == to.typ {
			s = s.layout.shapeOf(s.elements, true)
		}
		to.asStored(s).giveTo(&o)
	}
	return member.Share(o)
}

// restoreType gives a private object the type that a pointer to it has, if generic code has made it. That knows
// only a shape, whose name changes with every field.
func restoreType(p unsafe.Pointer, target *abi.Type) {
	found := runtime.DGFind(p)
	if t := elementOf(found.Type); t != nil && target != nil && !found.IsMap && t.Size() == target.Size() && t.Kind() == target.Kind() {
		if name, _ := runtime.DGTypeName(t); isNameOfShape(name) && runtime.DGInImage(unsafe.Pointer(target)) {
			runtime.DGUnshare(found.Start, target)
		}
	}
}

// addressOfValue returns the address for a pointer into the object. Of several values that begin at p, it takes
// the one with the pointer's type.
func (m memory) addressOfValue(p unsafe.Pointer, target *abi.Type) uint64 {
	if p == m.Address() && target == m.layout.typ {
		return 0
	}
	if target != m.layout.typ && !m.layout.isClosure {
		relyOnType(catalogue.Needed, m.layout.typ)
	}

	outermost := formOf(m.layout).outermost(offsetIn(m.Object, p))
	for s, more := outermost, true; more; more = s.descend() {
		if s.within == 0 && (target == nil || target == elementOf(s.typ)) {
			if target == nil && !m.layout.isClosure && s.typ != funcValueType {
				relyOnFirstFields(s)
			}
			return m.addressOfSpot(s)
		}
	}

	s := outermost
	for (s.within != 0 || target != nil && s.size > target.Size()) && s.descend() {
	}
	m.pinForConversion(s, target)
	return m.addressOfSpot(s)
}

// relyOnFirstFields deals with a pointer whose type does not say which of the values at a spot it means. That is
// of no account as long as they begin at one address in every build.
func relyOnFirstFields(s spot) {
	for s.descend() {
		relyOnType(catalogue.Leading, s.parent.typ)
	}
}

// pinForConversion deals with a pointer that the program has converted to another type. That stays right only
// as long as the structs on both sides keep their layouts.
func (m memory) pinForConversion(s spot, target *abi.Type) {
	actual := s.typ
	if target != nil && s.within+target.Size() > s.size {
		actual = m.layout.typ
	}

	// The standard library keeps its own pairs alike.
	for _, t := range [...]*abi.Type{actual, target} {
		if t != nil && t.Kind() == abi.Struct && spineType(t).Origin != spine.Library {
			relyOnType(catalogue.Pinned, t)
		}
	}
}

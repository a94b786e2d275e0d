package member

// This file writes a copy's pointers. None is stored as an address of its build.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"internal/distgear/spine"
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
	case found.Start != nil && s.length < longString:
		s.length = min(s.length, uintptr(found.Start)+found.Size-uintptr(s.data)) // as in encodeString
	case image.ownByObject[found.Start] != 0:
	case found.Start != nil || isStandIn(uintptr(s.data)) || !runtime.DGIsReadable(s.data, s.length):
		beginChange(w, protocol.ChangeString, place)
		storePointer(w, s.data, abi.TypeOf(byte(0)))
		w.Uint(uint64(s.length))
		return
	}

	collection.pace.Grow(int64(s.length))
	beginChange(w, protocol.ChangeText, place)
	w.Bytes(bytesAt(s.data, s.length))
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
	if p == nil || isStandIn(uintptr(p)) || beginsObjectOf(p, t) {
		return p
	}
	return clone(t, p, 1)
}

// beginsObjectOf reports whether p is the start of an object on the heap with elements of a type.
func beginsObjectOf(p unsafe.Pointer, t *abi.Type) bool {
	found := runtime.DGFind(p)
	if o := table.at(found.Index); o != nil && o.bytesOnCards() > 0 {
		found.Type = o.layout.typ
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
	case runtime.DGInImage(p) && variableAt(p) == nil, image.ownByObject[found.Start] != 0:
		p = clone(slice.typ.Elem(), p, capacity) // a constant, or a table of the standard library
	case found.Start != nil && slice.target.Size() > 0:
		shareForPointer(p, slice.pointee(), true)
	}
	storePointerTo(w, p, slice.pointee())
}

// storeWord writes a leaf that is one pointer.
func storeWord(w *protocol.Writer, leaf *part, p unsafe.Pointer) {
	switch {
	case p == nil || isStandIn(uintptr(p)):
	case leaf.kind == 0:
		p = nil // the only field of a struct in an interface is each copy's own
	case leaf.kind == catalogue.Func && runtime.DGInImage(p) && variableAt(p) == nil:
		p = clone(funcValueType, p, 1)
	case leaf.kind == catalogue.Weak && immovables[p] == nil:
		share(immovable(p, weakAnchor))
	case leaf.isHandle && symbols.variableOf[p] == "":
		refuseHandle(leaf)
	case leaf.kind == catalogue.Pointer && runtime.DGInImage(p):
		p = lastingTarget(p, leaf)
	}
	storePointerTo(w, p, leaf.pointee())
}

// refuseHandle reports a unique.Handle, which equals none that another copy makes.
func refuseHandle(leaf *part) {
	if qualifiedName(leaf.target) != "net/netip.addrDetail" {
		fail(describeCode(callerInProgram()) + " stores a " + leaf.Parent.Type.Name + ", which is unique in one copy only; store its value")
	}

	// Any client on the local link can have such an address, and must not be able to end the copy.
	warnOnce("this copy stores a netip.Addr with a zone, which equals no address that another copy parses; store it without the zone, or as text")
}

// storePointer is encodePointer for a copy. target is the type that p leads to, without arrays, or nil.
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
	o := knownObject(p, found)
	switch {
	case o == nil && storeByName(w, p, found, target):
		return
	case o == nil:
		o = shareForPointer(p, to, false)
	case o.unknownPointer() != nil:
		o.storeUnknownPointer(w, p)
		return
	}

	if hasWidenings() {
		to.checkWidth(o, p)
	}
	address := o.addressOfValue(p, target)
	w.Byte(protocol.ToObject)
	writeObject(w, o)
	w.Uint(address)
}

// storeByName writes a pointer to something that each copy has for itself, or reports false.
func storeByName(w *protocol.Writer, p unsafe.Pointer, found runtime.DGObject, target *abi.Type) bool {
	if t := (*abi.Type)(p); target != nil && layoutOf(target).isType && canTravel(t) {
		number := storedType(t).Number
		relyOnType(catalogue.Needed, t)
		w.Byte(protocol.ToType)
		w.Uint(number)
		w.Uint(0)
		return true
	}

	start, name := p, symbols.variableOf[p]
	describe := func(unsafe.Pointer) catalogue.Fact {
		return catalogue.Fact{Subject: catalogue.Variable, Name: name, Value: typeOfSentinel(p)}
	}
	switch word := image.ownByObject[found.Start]; {
	case name != "":
	case word != 0:
		start, name = found.Start, bindToBuild(unnamedOnHeap, fromImage(uint64(word)))
		warnOfBinding(describeLibraryValue(target))
	case !runtime.DGInImage(p) || variableAt(p) != nil:
		return false
	case runtime.DGIsCode(p):
		if describe = factOfFunction; symbols.functionOf[p] == "" {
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
	number := numberOfSymbol(start, describe)
	w.Byte(protocol.ToOwn)
	w.Uint(number)
	w.Uint(uint64(uintptr(p) - uintptr(start)))
	return true
}

// shareForPointer returns the object around p, which is private or lies in the image.
func shareForPointer(p unsafe.Pointer, to pointee, isOfSlice bool) *object {
	target := to.typ

	// Each copy has initialised its own variables, so the others get a shared one as an object on the heap.
	switch v := variableAt(p); {
	case v == nil:
	case v.object != nil:
		return v.object
	case v.hasName():
		fail(describeCode(callerInProgram()) + " shares a pointer to the variable " + v.Name +
			", of which each copy has its own; add " + v.Name + " to roots: in distgear.yaml")
	default:
		judgeNewData(p)
		return share(to.asStored(v.describe()))
	}

	judgeNewData(p)
	switch found := runtime.DGFind(p); {
	case found.Type == target || target == nil || found.Start == nil || found.Unknown:
	case found.Type != nil && layoutOf(found.Type).isShape:
		restoreType(p, target)
	case found.Type == nil && isOfSlice && !target.Pointers() && (uintptr(p)-uintptr(found.Start))%target.Size() == 0:
		runtime.DGUnshare(found.Start, target) // Go allocates some slices without pointers as mere bytes
	}

	o := describePrivate(p, runtime.DGFind(p))
	if isOfSlice && o.kind == memoryObject && o.layout.typ == target {
		o.shape = memoryShape(o.layout, o.size, true)
	}
	return share(to.asStored(o))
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
func (o *object) addressOfValue(p unsafe.Pointer, target *abi.Type) uint64 {
	if o.bytesOnCards() == 0 || p == o.address && target == o.layout.typ {
		return o.offsetOf(p)
	}
	if target != o.layout.typ && !o.layout.isClosure {
		relyOnType(catalogue.Needed, o.layout.typ)
	}

	outermost := formOf(o.layout).outermost(uintptr(o.offsetOf(p)))
	for s, more := outermost, true; more; more = s.descend() {
		if s.within == 0 && (target == nil || target == elementOf(s.typ)) {
			if target == nil && !o.layout.isClosure && s.typ != funcValueType {
				relyOnFirstFields(s)
			}
			return o.addressOfSpot(s)
		}
	}

	s := outermost
	for (s.within != 0 || target != nil && s.size > target.Size()) && s.descend() {
	}
	o.pinForConversion(s, target)
	return o.addressOfSpot(s)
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
func (o *object) pinForConversion(s spot, target *abi.Type) {
	actual := s.typ
	if target != nil && s.within+target.Size() > s.size {
		actual = o.layout.typ
	}

	// The standard library keeps its own pairs alike.
	for _, t := range [...]*abi.Type{actual, target} {
		if t != nil && t.Kind() == abi.Struct && spineType(t).Origin != spine.Library {
			relyOnType(catalogue.Pinned, t)
		}
	}
}

package copies

// This file lets a copy keep and pass on what only another build understands. To use such a thing panics.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// unknownThings has what stands for the things that this build lacks. Each has one stand-in or table, which is never
// freed, so that == holds between two arrivals of it.
type unknownThings struct {
	pointers map[storedPointer]unsafe.Pointer
	tables   map[*abi.Type]*abi.ITab // by the type of the interface

	latestType uint64 // the number of the type of the last unknownValue
}

var unknown = unknownThings{pointers: map[storedPointer]unsafe.Pointer{}, tables: map[*abi.Type]*abi.ITab{}}

// An unknownObject is the field Stored of memory or a channel whose type this build lacks. It is the type's name.
type unknownObject string

// newUnknownObject returns such an object. If the original is a closure, the program gets this one in its place.
func newUnknownObject(typeNumber uint64) member.Object {
	return member.NewUnknown(unsafe.Pointer(&funcValue{code: codeOfUnknownFunction()}), unknownObject(names.TypeAt(typeNumber).Name))
}

func codeOfUnknownFunction() unsafe.Pointer {
	return image.Pointer(uint64(abi.FuncPCABIInternal(unknownFunction)))
}

func unknownFunction() {
	panic("distgear: another build has stored this function, and this build lacks it")
}

func unknownMethod() {
	panic("distgear: another build has stored this value, and this build lacks its type or this method")
}

// An unknownPointer leads to an object, a field, a variable or a type that this build lacks.
type unknownPointer struct {
	storedPointer
	held unsafe.Pointer // its object, which the hub must keep
}

func (s storedPointer) keep() unknownPointer {
	if s.to != protocol.ToObject {
		return unknownPointer{s, nil}
	}

	o := member.Find(s.number)
	noteSeen(o)
	pointee{}.fit(o, s.address) // so that it stays where it is
	return unknownPointer{s, joining.placeForPointers(o)}
}

func (u *unknownPointer) store(w *protocol.Writer) {
	w.Byte(u.to)
	if u.to == protocol.ToObject {
		member.Find(u.number).WriteID(w)
	} else if u.to != protocol.ToImage {
		w.Uint(u.number)
	}
	w.Uint(u.address)
}

func (u *unknownPointer) describe() string {
	switch u.to {
	case protocol.ToOwn:
		return names.FactAt(u.number).Name
	case protocol.ToType:
		return names.TypeAt(u.number).Name
	}

	o := member.Find(u.number)
	if name, isUnknown := o.Stored.(unknownObject); isUnknown {
		return "a " + string(name)
	}
	m := asMemory(o)
	field, _, _ := formOf(m.layout).AtAddress(m.elements, u.address)
	return field.FullName()
}

func (u *unknownThings) standInFor(s storedPointer) unsafe.Pointer {
	if u.pointers[s] == nil {
		kept := s.keep()
		u.pointers[s] = member.NewStandIn(&kept)
	}
	return u.pointers[s]
}

// storeWhole is store for a pointer at an offset into the stand-in. This build cannot say what a part is.
func (u *unknownPointer) storeWhole(w *protocol.Writer, offset uintptr) {
	if offset != 0 {
		fail(image.DescribeCaller() + " stores a part of " + u.describe() + ", which only another build has")
	}
	u.store(w)
}

// Error is the text of the panic at an access to the stand-in.
func (u *unknownPointer) Error() string {
	return "distgear: this pointer points to " + u.describe() + ", which only another build has"
}

// An unknownValue is what an interface holds in place of a value whose type this build lacks.
type unknownValue struct {
	pointer    unknownPointer
	typeNumber uint64
}

var unknownValueType = abi.TypeOf(unknownValue{})

func (u *unknownThings) newValue(static *abi.Type, pointer storedPointer, typeNumber uint64) [2]unsafe.Pointer {
	// A type switch takes its default for such a value, and no panic tells.
	if name := names.TypeAt(typeNumber).Name; typeNumber != u.latestType && !upgradeRules.Drops(name) {
		warnOnce("another build has stored a " + name + " in an interface; this build can pass it on, but not use it")
	}
	u.latestType = typeNumber

	value := unsafe.Pointer(&unknownValue{pointer.keep(), typeNumber})
	if static.NumMethod() == 0 {
		return [2]unsafe.Pointer{unsafe.Pointer(unknownValueType), value}
	}
	if u.tables[static] == nil {
		u.tables[static] = runtime.DGNewItab(static.InterfaceType(), unknownValueType, abi.FuncPCABIInternal(unknownMethod))
	}
	return [2]unsafe.Pointer{unsafe.Pointer(u.tables[static]), value}
}

func (v *unknownValue) store(w *protocol.Writer) {
	v.pointer.store(w)
	w.Uint(v.typeNumber)
}

// refuseUnknownKey ends a copy that would have to tell whether two values of a type that it lacks are equal.
func refuseUnknownKey(typeNumber uint64) {
	refuseState([]string{"a map has a key of the type " + names.TypeAt(typeNumber).Name + ", which this build lacks"})
}

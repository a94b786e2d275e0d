package member

// This file lets a copy keep and pass on what only another build understands. To use such a thing panics.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// newUnknownObject stands for memory or a channel of a type that this build lacks. It ignores all changes. If
// the original is a closure, the program gets this one in its place.
func newUnknownObject(typeNumber uint64) object {
	return object{
		address: unsafe.Pointer(&funcValue{code: codeOfUnknownFunction()}),
		shape:   &shape{kind: unknownObject, detail: names.TypeAt(typeNumber).Name},
	}
}

func codeOfUnknownFunction() unsafe.Pointer {
	return fromImage(uint64(abi.FuncPCABIInternal(unknownFunction)))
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

	o := table.find(s.number)
	pointee{}.fit(o, s.address) // so that it stays where it is
	return unknownPointer{s, o.placeForPointers()}
}

func (u *unknownPointer) store(w *protocol.Writer) {
	if w.Byte(u.to); u.to == protocol.ToObject {
		writeObject(w, table.find(u.number))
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

	o := table.find(u.number)
	if o.kind == unknownObject {
		return "a " + o.detail.(string)
	}
	field, _, _ := formOf(o.layout).AtAddress(o.elements, u.address)
	return field.FullName()
}

// unknownPointers has their stand-ins, which like all others are never freed.
var unknownPointers = map[storedPointer]unsafe.Pointer{}

func standInForPointer(s storedPointer) unsafe.Pointer {
	if unknownPointers[s] == nil {
		kept := s.keep()
		unknownPointers[s] = newStandIn(&object{shape: &shape{kind: immovableObject, detail: &kept}})
	}
	return unknownPointers[s]
}

func (o *object) unknownPointer() *unknownPointer {
	u, _ := o.detail.(*unknownPointer)
	return u
}

func (o *object) storeUnknownPointer(w *protocol.Writer, p unsafe.Pointer) {
	if p != o.address {
		fail(describeCode(callerInProgram()) + " stores a part of " + o.unknownPointer().describe() + ", which only another build has")
	}
	o.unknownPointer().store(w)
}

// panicIfUnknown follows an access to a stand-in. It releases the lock if it panics.
func (o *object) panicIfUnknown() {
	if u := o.unknownPointer(); u != nil {
		text := "distgear: this pointer points to " + u.describe() + ", which only another build has"
		unlock()
		panic(text)
	}
}

// An unknownValue is what an interface holds in place of a value whose type this build lacks.
type unknownValue struct {
	pointer    unknownPointer
	typeNumber uint64
}

var (
	unknownValueType = abi.TypeOf(unknownValue{})
	unknownTables    = map[*abi.Type]*abi.ITab{} // by the type of the interface

	latestUnknownType uint64
)

func newUnknownValue(static *abi.Type, pointer storedPointer, typeNumber uint64) [2]unsafe.Pointer {
	// A type switch takes its default for such a value, and no panic tells.
	if name := names.TypeAt(typeNumber).Name; typeNumber != latestUnknownType && !upgradeRules.Drops(name) {
		warnOnce("another build has stored a " + name + " in an interface; this build can pass it on, but not use it")
	}
	latestUnknownType = typeNumber

	value := unsafe.Pointer(&unknownValue{pointer.keep(), typeNumber})
	if static.NumMethod() == 0 {
		return [2]unsafe.Pointer{unsafe.Pointer(unknownValueType), value}
	}
	if unknownTables[static] == nil {
		unknownTables[static] = runtime.DGNewItab(static.InterfaceType(), unknownValueType, abi.FuncPCABIInternal(unknownMethod))
	}
	return [2]unsafe.Pointer{unsafe.Pointer(unknownTables[static]), value}
}

func (v *unknownValue) store(w *protocol.Writer) {
	v.pointer.store(w)
	w.Uint(v.typeNumber)
}

// refuseUnknownKey ends a copy that would have to tell whether two values of a type that it lacks are equal.
func refuseUnknownKey(typeNumber uint64) {
	refuseState([]string{"a map has a key of the type " + names.TypeAt(typeNumber).Name + ", which this build lacks"})
}

// releaseUnknownToken answers a Recall for a field that this build lacks. The maker of an object is the first
// writer of all its tokens.
func releaseUnknownToken(m *protocol.Message) {
	if m.Kind == protocol.Recall {
		draft.message.Releases = append(draft.message.Releases, protocol.Release{Key: m.Key, Meets: protocol.Everything})
		commitNow()
	}
}

package member

// This file sends a copy's pointers to package-level variables, and to the initial values that the compiler has
// laid out for them. Every copy has initialised its own, so a shared one travels as an object on the heap.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// sentinels has the initial values that are errors. Programs compare those by address.
var sentinels = map[*variable]bool{}

// noteSentinels lets the error in each package-level variable stand for that of any other copy.
func noteSentinels() {
	errorType := abi.TypeOf((*error)(nil)).Elem()
	for _, v := range image.variables {
		if v.Type == nil || !v.hasName() || ownSpine.byStart[v.Address] != nil {
			continue
		}
		t, place := unwrap(v.Type, v.Address)
		if t.Kind() != abi.Pointer || !runtime.DGImplements(t, errorType) {
			continue
		}

		p := *(*unsafe.Pointer)(place)
		if start := runtime.DGFind(p).Start; start != nil {
			image.ownByVariable[uintptr(v.Address)], image.ownByObject[start] = start, uintptr(v.Address)
		} else {
			sentinels[variableAt(p)] = true
		}
	}
}

// encodeVariableOfCopy is encodePointer for a pointer into the image. It reports false, and writes nothing, if
// the address means the same in all copies.
func encodeVariableOfCopy(w *protocol.Writer, p unsafe.Pointer) bool {
	v := variableAt(p)
	switch {
	case v == nil, v.object == nil && sentinels[v]:
		return false
	case v.object == nil && v.hasName():
		fail(describeCode(callerInProgram()) + " shares a pointer to the variable " + v.Name +
			", of which each copy has its own; add it to roots: in distgear.yaml")
	case v.object == nil:
		share(v.describe())
	}

	w.Byte(protocol.ToObject)
	writeObject(w, v.object)
	w.Uint(v.object.offsetOf(p))
	return true
}

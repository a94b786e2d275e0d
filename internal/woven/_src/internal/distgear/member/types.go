package member

// This file sends types. One of the image travels as its address. A pointer, slice or array type
// that package reflect has derived travels as the way to derive it; other made types cannot travel.
// Copies of a server send the numbers of their catalogue: see type_names.go.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// DeriveType is set by package reflect.
var DeriveType func(kind abi.Kind, element *abi.Type, length int) *abi.Type

func isDerivable(kind abi.Kind) bool {
	return kind == abi.Pointer || kind == abi.Slice || kind == abi.Array
}

func canTravel(t *abi.Type) bool {
	return t == nil || runtime.DGInImage(unsafe.Pointer(t)) || isDerivable(t.Kind()) && canTravel(t.Elem())
}

// derivedTypeAt returns the type that a private object describes, if it is one that can travel.
func derivedTypeAt(found runtime.DGObject) *abi.Type {
	if t := (*abi.Type)(found.Start); found.Type != nil && layoutOf(found.Type).isType && canTravel(t) {
		return t
	}
	return nil
}

func requireThatItTravels(t *abi.Type) {
	if !canTravel(t) {
		name, _ := runtime.DGTypeName(t)
		fail("a value of the type " + name + ", which package reflect has made, cannot be shared between processes")
	}
}

func writeType(w *protocol.Writer, t *abi.Type) {
	if requireThatItTravels(t); runtime.DGIsCopy {
		w.Uint(storedType(t).Number)
		return
	}

	for ; t != nil && !runtime.DGInImage(unsafe.Pointer(t)); t = t.Elem() {
		w.Uint(uint64(t.Kind())) // less than any address
		w.Uint(uint64(t.Len()))
	}
	w.Uint(uint64(uintptr(unsafe.Pointer(t))))
}

func readType(r *protocol.Reader) *abi.Type {
	first := r.Uint()
	if runtime.DGIsCopy {
		return typeByNumber(first)
	}
	if kind := abi.Kind(first); uint64(kind) == first && isDerivable(kind) {
		length := int(r.Uint())
		thawMaps() // a goroutine that waits for that may hold a lock of package reflect
		return DeriveType(kind, readType(r), length)
	}
	return (*abi.Type)(fromImage(first))
}

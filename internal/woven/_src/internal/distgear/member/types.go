package member

// This file sends types in the native form. One of the image travels as its address, and one that package reflect
// has derived as the way to derive it.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// derivedTypeAt returns the type that a private object describes, if it is one that can travel.
func derivedTypeAt(found runtime.DGObject) *abi.Type {
	if t := (*abi.Type)(found.Start); found.Type != nil && layoutOf(found.Type).isType && typeinfo.CanTravel(t) {
		return t
	}
	return nil
}

func writeType(w *protocol.Writer, t *abi.Type) {
	if !typeinfo.CanTravel(t) {
		fail(typeinfo.DescribeRefusal(t))
	}

	for ; t != nil && !runtime.DGInImage(unsafe.Pointer(t)); t = t.Elem() {
		w.Uint(uint64(t.Kind())) // less than any address
		w.Uint(uint64(t.Len()))
	}
	w.Uint(uint64(uintptr(unsafe.Pointer(t))))
}

func readType(r *protocol.Reader) *abi.Type {
	first := r.Uint()
	if kind := abi.Kind(first); uint64(kind) == first && typeinfo.IsDerivable(kind) {
		length := int(r.Uint())
		return typeinfo.Derive(kind, readType(r), length)
	}
	return (*abi.Type)(image.Pointer(first))
}

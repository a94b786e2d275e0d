package reflect

import (
	"internal/abi"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// A woven process makes for itself the types that another has derived with this package.
func init() {
	typeinfo.Deriver = func(kind abi.Kind, element *abi.Type, length int) *abi.Type {
		switch kind {
		case abi.Pointer:
			return PointerTo(toType(element)).common()
		case abi.Slice:
			return SliceOf(toType(element)).common()
		}
		return ArrayOf(length, toType(element)).common()
	}
}

// dgFollow gives its content to the object that v points to, if that is hollow.
func (v Value) dgFollow() {
	if v.kind() != Pointer {
		return
	}
	p := v.ptr
	if v.flag&flagIndir != 0 {
		if !v.typ().Pointers() {
			return
		}
		p = *(*unsafe.Pointer)(p)
	}
	runtime.DGFollow(p)
}

// Pointer notes the address that it returns.
//
//go:nocheckptr
func (v Value) Pointer() uintptr {
	address := v.PointerNative()
	runtime.DGExposeAddress(address)
	return address
}

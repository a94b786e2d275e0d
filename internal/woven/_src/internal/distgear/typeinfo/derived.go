package typeinfo

// This file has the types that a program makes with package reflect. Another process can make a pointer, slice or
// array type for itself. No other made type can travel.

import (
	"internal/abi"
	"runtime"
	"unsafe"
)

// Deriver is set by package reflect.
var Deriver func(kind abi.Kind, element *abi.Type, length int) *abi.Type

// Derive makes a type of a derivable kind, or returns nil in a program without package reflect.
func Derive(kind abi.Kind, element *abi.Type, length int) *abi.Type {
	if Deriver == nil {
		return nil
	}
	runtime.DGThawMaps() // a goroutine that waits for that may hold a lock of package reflect
	return Deriver(kind, element, length)
}

// IsDerivable reports whether Derive can make the types of a kind.
func IsDerivable(kind abi.Kind) bool {
	return kind == abi.Pointer || kind == abi.Slice || kind == abi.Array
}

// CanTravel reports whether another process has a type, or can derive it.
func CanTravel(t *abi.Type) bool {
	return t == nil || runtime.DGInImage(unsafe.Pointer(t)) || IsDerivable(t.Kind()) && CanTravel(t.Elem())
}

// DescribeRefusal returns the message for a type that cannot travel.
func DescribeRefusal(t *abi.Type) string {
	name, _ := runtime.DGTypeName(t)
	return "a value of the type " + name + ", which package reflect has made, cannot be shared between processes"
}

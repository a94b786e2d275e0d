package maphash

import (
	"internal/abi"
	"runtime"
	"unsafe"
)

func dgBeforeHash[T comparable](value T) {
	if t := abi.TypeFor[T](); t.Pointers() && t.Kind() != abi.String {
		runtime.DGBeforeHash(t, abi.NoEscape(unsafe.Pointer(&value)))
	}
}

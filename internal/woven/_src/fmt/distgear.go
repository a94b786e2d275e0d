package fmt

import (
	"reflect"
	"runtime"
)

// dgExpose precedes the printing of an address.
func dgExpose(v reflect.Value) {
	switch v.Kind() {
	case reflect.Chan, reflect.Map, reflect.Pointer, reflect.Slice, reflect.UnsafePointer:
		runtime.DGExposeAddress(uintptr(v.UnsafePointer()))
	}
}

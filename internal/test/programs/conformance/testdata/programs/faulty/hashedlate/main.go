// The program hashes a pointer, as libraries do by linkname, when its goroutines have travelled.
package main

import (
	"fmt"
	"reflect"
	"unsafe"

	"corpus/internal/steps"
)

//go:linkname typehash runtime.typehash
func typehash(t, p unsafe.Pointer, seed uintptr) uintptr

func main() {
	key, t := new(int), reflect.ValueOf(reflect.TypeFor[*int]()).UnsafePointer()
	steps.Together(4, func(int) { fmt.Println(typehash(t, unsafe.Pointer(&key), 0)) })
}

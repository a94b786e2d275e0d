// The program calls the runtime by linkname, as fast libraries for JSON do.
package main

import (
	"fmt"
	"reflect"
	"unsafe"

	"corpus/internal/steps"
)

//go:linkname mapassign runtime.mapassign_faststr
func mapassign(t, m unsafe.Pointer, key string) unsafe.Pointer

//go:linkname mapassignFor32Bits runtime.mapassign_fast32ptr
func mapassignFor32Bits(t, m, key unsafe.Pointer) unsafe.Pointer

// An encoder has such a call for all processors, so it must link although it never runs.
func init() {
	if pointerSize == 4 {
		*(*int)(mapassignFor32Bits(nil, nil, nil)) = 1
	}
}

var pointerSize = unsafe.Sizeof(uintptr(0))

//go:linkname mapdelete runtime.mapdelete
func mapdelete(t, m, key unsafe.Pointer)

//go:linkname typedmemmove runtime.typedmemmove
func typedmemmove(t, to, from unsafe.Pointer)

//go:linkname memclr runtime.memclrNoHeapPointers
func memclr(p unsafe.Pointer, size uintptr)

//go:linkname nanotime runtime.nanotime
func nanotime() int64

//go:linkname cmpstring runtime.cmpstring
func cmpstring(a, b string) int

// The linker drops the only use of this one, so it keeps nothing at home.
//
//go:linkname procPin runtime.procPin
func procPin() int

func Unused() int { return procPin() }

func typeOf[T any]() unsafe.Pointer { return reflect.ValueOf(reflect.TypeFor[T]()).UnsafePointer() }

func header(m map[string]int) unsafe.Pointer { return reflect.ValueOf(m).UnsafePointer() }

var padded struct {
	_     [2000]byte
	value int
	_     [2000]byte
}

func main() {
	counts, mapType := map[string]int{"gone": 1}, typeOf[map[string]int]()
	intType, seven, gone := typeOf[int](), 7, "gone"

	steps.Watch(func() any { return counts },
		func() { *(*int)(mapassign(mapType, header(counts), "stored")) = 2 },
		func() {
			place := mapassign(mapType, header(counts), "moved")
			typedmemmove(intType, place, unsafe.Pointer(&seven))
		},
		func() { mapdelete(mapType, header(counts), unsafe.Pointer(&gone)) },
		func() {
			made := map[string]int{}
			*(*int)(mapassign(mapType, header(made), "new")) = 3
			counts = made
		})

	set := func() { typedmemmove(intType, unsafe.Pointer(&padded.value), unsafe.Pointer(&seven)) }
	erase := func() { memclr(unsafe.Pointer(&padded.value), 8) }
	steps.Watch(func() any { return padded.value }, set, erase, set, erase)

	last, rises := nanotime(), true
	for range 4 {
		steps.InTurn(func() {
			now := nanotime()
			last, rises = now, rises && now >= last && cmpstring(gone, "here") < 0
		})
	}
	fmt.Println("the clock rises:", rises)
}

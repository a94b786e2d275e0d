// The program keeps the place of a map's element for later, where nothing can watch the store.
package main

import (
	"fmt"
	"reflect"
	"unsafe"

	"corpus/internal/steps"
)

//go:linkname mapassign runtime.mapassign_faststr
func mapassign(t, m unsafe.Pointer, key string) unsafe.Pointer

func placeOf(m map[string]int, key string) *int {
	t := reflect.ValueOf(reflect.TypeOf(m)).UnsafePointer()
	return (*int)(mapassign(t, reflect.ValueOf(m).UnsafePointer(), key))
}

func main() {
	lengths := map[string]int{}
	for _, word := range []string{"one", "three", "eleven", "seventeen"} {
		steps.InTurn(func() {
			place := placeOf(lengths, word)
			*place = len(fmt.Sprint(word))
		})
	}
	fmt.Println(lengths)
}

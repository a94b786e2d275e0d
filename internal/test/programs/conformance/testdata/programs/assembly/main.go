// Assembly writes shared memory, by whatever way it is called and is given that memory.
package main

import (
	"fmt"
	"unsafe"

	"corpus/internal/steps"
)

type job struct{ out []byte }

type order struct{ job *job }

type hidden struct{ address, size uintptr }

type link struct {
	next *link
	out  []byte
}

// The assembly names this variable. Its margins keep other writes from its cards.
var named [6000]byte

var byValue = fill

func main() {
	steps.Filled("a call by name", func(b []byte) { fill(b) })
	steps.Filled("a function value", func(b []byte) { byValue(b) })
	steps.Filled("a deferred call", func(b []byte) { defer fill(b) })
	steps.Filled("a large result", func(b []byte) { _ = fillAndReturn(b) })
	steps.Filled("the capacity of a slice", func(b []byte) { fillCapacity(b[:1]) })
	steps.Filled("a bounded loop", func(b []byte) {
		for ; len(b) > 0; b = b[2048:] {
			fillWords([]byte("patterns"), b[:2048])
		}
	})
	steps.Filled("a loop beyond the length", func(b []byte) { fillBeyond(b[:1], make([]byte, len(b)/64)) })
	steps.Filled("a loop without a bound", func(b []byte) { fillBackwards(b[:1], len(b)) })
	steps.Filled("a pointer that is named like a length", func(b []byte) { fillMisnamed(&b[0], 0, b) })
	steps.Filled("a row of arrays", func(b []byte) { fillRow((*[8]byte)(b), len(b)) })
	steps.Filled("a number", func(b []byte) { fillAt(addressOf(b), len(b)) })
	steps.Filled("a chain on the stack", func(b []byte) { fillOrder(&order{&job{b}}) })
	steps.Filled("a chain without a type", func(b []byte) { fillUntyped(unsafe.Pointer(&order{&job{b}})) })
	steps.Filled("an interface", func(b []byte) { fillInterface(&job{b}) })
	steps.Filled("few slices in a slice", func(b []byte) { fillEach([][]byte{b[:100], b[100:]}) })
	steps.Filled("many slices in a slice", func(b []byte) {
		var parts [][]byte
		for at := 0; at < len(b); at += 128 {
			parts = append(parts, b[at:at+128])
		}
		fillEach(parts)
	})

	var seen []byte
	for value := range byte(4) {
		steps.InTurn(func() { setNamed(value + 1) })
		seen = append(seen, named[3000])
	}
	fmt.Println("a variable that assembly names has", seen)

	// These two make all memory hot, which would hide a fault of the others.
	steps.Filled("a number in a struct", func(b []byte) { fillHidden(&hidden{addressOf(b), uintptr(len(b))}) })
	steps.Filled("a long list", func(b []byte) {
		list := &link{out: b}
		for range 100 {
			list = &link{next: list}
		}
		fillLast(list)
	})
}

//go:noinline
func addressOf(b []byte) uintptr { return uintptr(unsafe.Pointer(&b[0])) }

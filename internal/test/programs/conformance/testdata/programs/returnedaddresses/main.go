// Main tells objects apart by their addresses, and keeps no pointer to them while other goroutines have them.
package main

import (
	"fmt"
	"reflect"
	"runtime"
	"time"
	"unsafe"
	"weak"

	"corpus/internal/steps"
)

const count = 30

// lend returns a function that takes the objects back, and prints how many it recognises.
func lend[T any, ID comparable](name string, identify func(*T) ID) func() {
	var ids [count]ID
	var wanted [count]chan bool
	objects := make(chan *T)
	for i := range count {
		object, signal := new(T), make(chan bool)
		ids[i], wanted[i] = identify(object), signal
		go func() {
			object := <-objects
			<-signal
			objects <- object
		}()
		objects <- object
	}

	return func() {
		// Backwards, or a new copy would often get the address that the old one has left.
		recognised := 0
		for i := count - 1; i >= 0; i-- {
			close(wanted[i])
			if identify(<-objects) == ids[i] {
				recognised++
			}
		}
		fmt.Println(name, "recognises", recognised, "of", count)
	}
}

func address[T any](p *T) uintptr { return uintptr(unsafe.Pointer(p)) }

func main() {
	// The sizes differ, so that no object is the neighbour of one of another kind.
	takeBack := []func(){
		lend("text", func(p *[20]int) string { return fmt.Sprintf("%p", p) }),
		lend("uintptr", func(p *[30]int) uintptr { return uintptr(unsafe.Pointer(p)) }),
		lend("generic uintptr", address[[40]int]),
		lend("Pointer", func(p *[50]int) uintptr { return reflect.ValueOf(p).Pointer() }),
		lend("UnsafePointer", func(p *[60]int) uintptr { return uintptr(reflect.ValueOf(p).UnsafePointer()) }),
		lend("weak", weak.Make[[70]int]),
	}
	for range 10 {
		steps.InTurn(runtime.GC)
		time.Sleep(5 * time.Millisecond)
	}
	for _, f := range takeBack {
		f()
	}
}

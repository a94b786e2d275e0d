// Finalizers read large arrays that their process has not touched, and that nothing else reaches.
package main

import (
	"fmt"
	"runtime"
	"time"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

type block [arrays.Size]byte

type owner struct{ data []byte }

func await(name string, sums chan uint32) {
	for {
		steps.Together(4, func(int) { runtime.GC() })
		select {
		case sum := <-sums:
			fmt.Println(name, sum)
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// try has each of two goroutines set a finalizer, and waits for both.
func try(name string, prepare func(sums chan uint32)) {
	sums := make(chan uint32, 2)
	prepare(sums)
	prepare(sums)
	await(name, sums)
	await(name, sums)
}

func main() {
	try("the array", func(sums chan uint32) {
		b := new(block)
		copy(b[:], arrays.New(len(b)))
		steps.InTurn(func() { runtime.SetFinalizer(b, func(b *block) { sums <- arrays.Sum(b[:]) }) })
		b[arrays.Chunk]++
	})
	try("an array that its maker has dropped", func(sums chan uint32) {
		made := make(chan *block)
		go func() { made <- (*block)(arrays.New(arrays.Size)) }()
		b := <-made
		for range 4 {
			steps.Together(4, func(int) { runtime.GC() })
		}
		runtime.SetFinalizer(b, func(b *block) { sums <- arrays.Sum(b[:]) })
	})
	try("a private owner", func(sums chan uint32) {
		b := arrays.New(arrays.Size)
		steps.InTurn(func() { runtime.SetFinalizer(&owner{b}, func(o *owner) { sums <- arrays.Sum(o.data) }) })
	})
	try("a shared owner", func(sums chan uint32) {
		var o *owner
		steps.InTurn(func() {
			o = new(owner)
			runtime.SetFinalizer(o, func(o *owner) { sums <- arrays.Sum(o.data) })
		})
		o.data = arrays.New(arrays.Size)
	})
	try("a cleanup", func(sums chan uint32) {
		b := arrays.New(arrays.Size)
		steps.InTurn(func() { runtime.AddCleanup(new(owner), func(b []byte) { sums <- arrays.Sum(b) }, b) })
	})
}

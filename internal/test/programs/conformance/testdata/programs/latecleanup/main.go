// One garbage collection runs the cleanups of all garbage, although processes let go of it one after the other.
package main

import (
	"fmt"
	"runtime"

	"corpus/internal/steps"
)

const objects = 12

//go:noinline
func share(cleaned chan int) {
	for i := range objects {
		steps.InTurn(func() {
			object := new([8]int)
			steps.InTurn(func() { object[0]++ })
			runtime.AddCleanup(object, func(i int) { cleaned <- i }, i)
		})
	}
}

func main() {
	cleaned := make(chan int, objects)
	share(cleaned)
	for range 50 { // the goroutines above have ended after these
		steps.Together(4, func(int) { runtime.Gosched() })
	}

	runtime.GC()
	sum := 0
	for range objects {
		sum += <-cleaned
	}
	fmt.Println(sum)
}

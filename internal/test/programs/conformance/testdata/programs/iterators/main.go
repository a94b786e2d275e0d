// The body of a range loop runs in other goroutines; a pulled iterator keeps its user at home.
package main

import (
	"fmt"
	"iter"
	"slices"

	"corpus/internal/steps"
)

func squares(yield func(int) bool) {
	for i, more := 0, true; more; i++ {
		steps.InTurn(func() { more = yield(i * i) })
	}
}

func pull(next func() (int, bool), out chan<- int) {
	v, _ := next()
	out <- v
}

func main() {
	sum := 0
	for n := range squares {
		if sum += n; n > 50 {
			break
		}
	}

	next, stop := iter.Pull(slices.Values([]int{4, 5}))
	defer stop()
	out := make(chan int)
	go pull(next, out)
	fmt.Println(sum, <-out)
	fmt.Println(next())
}

// close wakes every receiver, and makes blocked senders, later senders and a second close panic.
// Go's race detector objects to closing a channel with senders, but the language defines the outcome.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

func main() {
	full, empty, outcomes := make(chan int, 1), make(chan int), make(chan any)
	full <- 1
	try := func(f func()) {
		defer func() { outcomes <- recover() }()
		f()
	}
	for range 3 {
		go try(func() { full <- 2 })
		go try(func() { <-empty })
	}
	time.Sleep(10 * time.Millisecond)

	for _, c := range []chan int{empty, full} {
		steps.InTurn(func() { close(c) })
		fmt.Println(<-outcomes, <-outcomes, <-outcomes)
	}
	go try(func() { close(full) })
	fmt.Println(<-outcomes)
	go try(func() { empty <- 1 })
	fmt.Println(<-outcomes, <-full, <-full)
}

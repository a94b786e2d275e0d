// One select has a shared channel, a private one, a nil one and a timer; ready cases all get a turn.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

func main() {
	values := make(chan int)
	go func() {
		for i := range 100 {
			values <- i
		}
		close(values)
	}()

	steps.InTurn(func() {
		private, input, sum := make(chan int, 100), values, 0
		for input != nil || len(private) > 0 {
			select {
			case v, ok := <-input:
				if !ok {
					input = nil
					continue
				}
				private <- v
			case v := <-private:
				sum += v
			case <-time.After(20 * time.Microsecond):
			}
		}
		fmt.Println(sum)
	})

	other := make(chan int)
	close(other)
	var taken [2]bool
	for range 200 {
		select {
		case <-values:
			taken[0] = true
		case <-other:
			taken[1] = true
		}
	}
	fmt.Println(taken)
}

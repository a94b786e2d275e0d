// Five hundred goroutines are blocked at once and pass one value along.
package main

import "fmt"

func main() {
	first := make(chan int)
	last := first
	for range 500 {
		next := make(chan int)
		go func(in, out chan int) { out <- 1 + <-in }(last, next)
		last = next
	}
	first <- 0
	fmt.Println(<-last)
}

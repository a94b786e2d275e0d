// The concurrent prime sieve; main returns while its goroutines are blocked.
package main

import "fmt"

func filter(in <-chan int, out chan<- int, prime int) {
	for n := range in {
		if n%prime != 0 {
			out <- n
		}
	}
}

func main() {
	c := make(chan int)
	go func(out chan<- int) {
		for n := 2; ; n++ {
			out <- n
		}
	}(c)

	for range 20 {
		prime, next := <-c, make(chan int)
		fmt.Print(prime, ";")
		go filter(c, next, prime)
		c = next
	}
	fmt.Println()
}

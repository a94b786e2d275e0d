// Masterworker counts primes: a master puts ranges into a queue, and eight workers take them out.
//
//	go run ./examples/unchanged/masterworker
//	distgear run -n 4 ./examples/unchanged/masterworker
package main

import (
	"flag"
	"fmt"
	"math/big"
)

const width = 5000

var ranges = flag.Uint("ranges", 100, "how many ranges of 5000 numbers to search")

func worker(tasks <-chan int64, results chan<- int) {
	for from := range tasks {
		primes := 0
		for n := from; n < from+width; n++ {
			if big.NewInt(n).ProbablyPrime(0) {
				primes++
			}
		}
		results <- primes
	}
}

func main() {
	flag.Parse()
	tasks, results := make(chan int64), make(chan int, *ranges)
	for range 8 {
		go worker(tasks, results)
	}

	for i := range int64(*ranges) {
		tasks <- i * width
	}
	close(tasks)

	total := 0
	for range *ranges {
		total += <-results
	}
	fmt.Println(total, "primes below", *ranges*width)
}

// CPU-bound: counts the steps of Collatz sequences, chunks from a channel.
package main

import (
	"flag"
	"fmt"
)

type result struct{ best, steps int }

func work(from, to int) (r result) {
	for n := from; n < to; n++ {
		s := 0
		for x := n; x != 1; s++ {
			if x%2 == 0 {
				x /= 2
			} else {
				x = 3*x + 1
			}
		}
		if s > r.steps {
			r = result{n, s}
		}
	}
	return
}

func main() {
	n := flag.Int("n", 60000, "the largest start")
	w := flag.Int("w", 4, "the number of workers")
	flag.Parse()

	chunks, out := make(chan int, 64), make(chan result, 64)
	const size = 2000
	for range *w {
		go func() {
			for c := range chunks {
				out <- work(c, c+size)
			}
		}()
	}
	go func() {
		for c := 1; c < *n; c += size {
			chunks <- c
		}
		close(chunks)
	}()
	var best result
	for c := 1; c < *n; c += size {
		if r := <-out; r.steps > best.steps || r.steps == best.steps && r.best < best.best {
			best = r
		}
	}
	fmt.Println(best)
}

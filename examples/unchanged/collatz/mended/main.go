// Collatz finds the number up to five million whose Collatz sequence is the longest.
package main

import (
	"fmt"
	"sync"
)

const blocks, blockSize = 100, 50_000

type record struct{ start, steps int }

var (
	mu   sync.Mutex
	best record
)

func main() {
	var wg sync.WaitGroup
	for block := range blocks {
		wg.Go(func() { search(block*blockSize+1, (block+1)*blockSize) })
	}
	wg.Wait()
	fmt.Println(best.start, "takes", best.steps, "steps")
}

func search(first, last int) {
	var longest record // of this block: no other goroutine sees it
	for n := first; n <= last; n++ {
		if steps := countSteps(n); steps > longest.steps {
			longest = record{n, steps}
		}
	}
	report(longest)
}

func report(r record) {
	mu.Lock()
	defer mu.Unlock()
	if r.steps > best.steps {
		best = r
	}
}

func countSteps(n int) (steps int) {
	for ; n > 1; steps++ {
		if n%2 == 0 {
			n /= 2
		} else {
			n = 3*n + 1
		}
	}
	return steps
}

// Goroutines only compute, and then write a result. In the process whose id is on standard input,
// if any, they never finish: the program then ends only if they start again elsewhere.
package main

import (
	"fmt"
	"os"
	"sync"
)

func collatz(n int) (length int) {
	for ; n != 1; length++ {
		if n%2 == 0 {
			n /= 2
		} else {
			n = 3*n + 1
		}
	}
	return length
}

func main() {
	var doomed int
	fmt.Scan(&doomed)

	results := make([]int, 9)
	var wg sync.WaitGroup
	wg.Add(len(results))
	for i := range results {
		go func() {
			defer wg.Done()
			longest, stuck := 0, os.Getpid() == doomed
			for n := 1; n < 10000 || stuck; n++ {
				longest = max(longest, collatz(9*n+i))
			}
			results[i] += longest // shows if a goroutine counts twice
		}()
	}
	fmt.Println("started")

	wg.Wait()
	fmt.Println(results)
}

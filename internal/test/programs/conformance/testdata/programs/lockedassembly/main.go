// Assembly adds atomically, which the processor guarantees within one process only.
package main

import (
	"fmt"

	"corpus/internal/steps"
)

func increment(counter *int64)

func main() {
	var counter int64
	steps.Together(8, func(int) {
		for range 1000 {
			increment(&counter)
		}
	})
	fmt.Println(counter)
}

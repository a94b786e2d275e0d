// Independent reads of independent writes: two readers agree on the order of two stores.
package main

import (
	"fmt"
	"sync/atomic"

	"corpus/internal/steps"
)

func main() {
	disagreements := 0
	for range 50 {
		var stored [2]atomic.Bool

		var first [2]bool
		steps.Together(4, func(i int) {
			if me := i / 2; i%2 == 0 {
				stored[me].Store(true)
			} else {
				first[me] = stored[me].Load() && !stored[1-me].Load()
			}
		})
		if first[0] && first[1] {
			disagreements++
		}
	}
	fmt.Println(disagreements)
}

// Prefix sums in rounds. The barrier has no loop around Wait: Go has no spurious wake-ups.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func main() {
	values := []int{3, 1, 4, 1, 5, 9, 2, 6}
	cond, arrived := sync.NewCond(new(sync.Mutex)), 0
	await := func() {
		cond.L.Lock()
		defer cond.L.Unlock()
		if arrived++; arrived%len(values) == 0 {
			cond.Broadcast()
		} else {
			cond.Wait()
		}
	}

	steps.Together(len(values), func(i int) {
		for distance := 1; distance < len(values); distance *= 2 {
			left := 0
			if i >= distance {
				left = values[i-distance]
			}
			await()
			values[i] += left
			await()
		}
	})
	fmt.Println(values)
}

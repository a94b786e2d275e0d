// A map is replaced by compare-and-swap, never changed.
package main

import (
	"fmt"
	"maps"
	"sync/atomic"

	"corpus/internal/steps"
)

func main() {
	var current atomic.Pointer[map[int]int]
	current.Store(&map[int]int{})
	steps.Together(4, func(id int) {
		for done := 0; done < 30; {
			old := current.Load()
			next := maps.Clone(*old)
			next[done%3] += id
			if current.CompareAndSwap(old, &next) {
				done++
			}
		}
	})
	fmt.Println(*current.Load())
}

// Changes under a lock that nobody else wants for a long time all reach its next holder.
package main

import (
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.Mutex
	counts := map[int]int{}
	count := func() {
		for i := range 1000 {
			mu.Lock()
			counts[i%4]++
			mu.Unlock()
		}
	}
	steps.Watch(func() any { return counts }, count, count, count)
}

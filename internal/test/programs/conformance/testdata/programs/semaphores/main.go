// A weighted semaphore from the module cache bounds the load.
package main

import (
	"context"
	"fmt"
	"sync/atomic"

	"corpus/internal/steps"
	"golang.org/x/sync/semaphore"
)

func main() {
	limit := semaphore.NewWeighted(5)
	var load, total atomic.Int64
	steps.Together(5, func(i int) {
		weight := int64(i + 1)
		for range 20 {
			limit.Acquire(context.Background(), weight)
			if load.Add(weight) > 5 {
				fmt.Println("overloaded")
			}
			total.Add(weight)
			load.Add(-weight)
			limit.Release(weight)
		}
	})
	fmt.Println(total.Load(), limit.TryAcquire(5), limit.TryAcquire(1))
}

// There is a worker for each processor, and each asks again how many they are to find its share.
package main

import (
	"fmt"
	"runtime"
	"sync/atomic"

	"corpus/internal/steps"
)

func sumWith(workers func() int) int64 {
	var sum atomic.Int64
	steps.Together(workers(), func(first int) {
		share := 0
		for n := first; n <= 1000; n += workers() {
			share += n
		}
		sum.Add(int64(share))
	})
	return sum.Load()
}

func main() {
	fmt.Println(sumWith(func() int { return runtime.NumCPU() }))
	fmt.Println(sumWith(func() int { return runtime.GOMAXPROCS(0) }))
}

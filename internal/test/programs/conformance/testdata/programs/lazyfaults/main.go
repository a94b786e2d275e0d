// Many goroutines touch the same chunks for the first time, amid garbage collections and commits.
package main

import (
	"fmt"
	"runtime"
	"sync"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

const (
	workers = 12
	chunks  = 24
	half    = arrays.Chunk / 2
)

func main() {
	for range 2 {
		b := arrays.New(chunks * arrays.Chunk)
		var mu sync.Mutex
		var total uint32

		// All read the second half of each chunk, and write bytes of their own in the first.
		steps.Together(workers, func(worker int) {
			for i := range chunks {
				chunk := b[[...]int{i, chunks - 1 - i, i * 7 % chunks}[worker%3]*arrays.Chunk:]
				chunk[worker] = 0
				clear(chunk[(worker+1)*700:][:700])
				sum := arrays.Sum(chunk[half+worker*8192 : 2*half])

				if i == worker {
					runtime.GC()
				}
				mu.Lock()
				total += sum
				mu.Unlock()
			}
		})
		fmt.Println(total, arrays.Sum(b))
	}
}

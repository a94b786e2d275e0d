// Main takes buffers from a pool and workers put them back, so few are ever made. After it has
// asked for one processor, all its goroutines run where it does.
package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"corpus/internal/steps"
)

func main() {
	debug.SetGCPercent(-1) // a collection empties pools

	const rounds = 120
	made, sum := 0, 0
	pool := sync.Pool{New: func() any {
		made++
		return make([]byte, 1024)
	}}
	for round := range rounds {
		buffer := pool.Get().([]byte)
		buffer[0] = byte(round)
		steps.InTurn(func() {
			sum += int(buffer[0])
			pool.Put(buffer)
		})
	}
	fmt.Println("sum:", sum, "few buffers:", made < rounds/3)

	runtime.GOMAXPROCS(1)
	processes := map[int]bool{}
	for range 4 {
		steps.InTurn(func() { processes[os.Getpid()] = true })
	}
	fmt.Println("processes:", len(processes))
}

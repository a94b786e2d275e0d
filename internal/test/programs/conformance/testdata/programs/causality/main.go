// A write reaches its reader through a chain of goroutines that never touch it, linked by an
// atomic, a mutex, a channel and a WaitGroup.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
)

func main() {
	for round := range 10 {
		var (
			text  string
			ready atomic.Bool
			mu    sync.Mutex
			wg    sync.WaitGroup
		)
		c, result := make(chan bool), make(chan string)
		mu.Lock()
		wg.Add(1)

		go func() { wg.Wait(); result <- text }()
		go func() { <-c; wg.Done() }()
		go func() { mu.Lock(); close(c) }()
		go func() {
			for !ready.Load() {
				runtime.Gosched()
			}
			mu.Unlock()
		}()
		go func() { text = fmt.Sprint("round ", round); ready.Store(true) }()
		fmt.Println(<-result)
	}
}

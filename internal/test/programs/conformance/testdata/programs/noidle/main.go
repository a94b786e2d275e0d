// Many goroutines start although others keep every processor busy until they have.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const sleepers = 300

func main() {
	var stop atomic.Bool
	var started sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		started.Add(1)
		go func() {
			started.Done()
			for !stop.Load() {
			}
		}()
	}
	started.Wait()

	started.Add(sleepers)
	for range sleepers {
		go func() {
			started.Done()
			time.Sleep(time.Hour)
		}()
	}
	started.Wait()
	stop.Store(true)
	fmt.Println(sleepers, "have started")
}

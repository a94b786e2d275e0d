// Store buffering and Peterson's lock: atomics are sequentially consistent.
package main

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"

	"corpus/internal/steps"
)

func main() {
	var flags [100][2]atomic.Bool

	var saw [100][2]bool
	meet := make(chan bool)
	steps.Together(2, func(me int) {
		for i := range flags {
			select {
			case meet <- true:
			case <-meet:
			}
			flags[i][me].Store(true)
			saw[i][me] = flags[i][1-me].Load()
		}
	})
	fmt.Println("neither saw the other:", slices.Contains(saw[:], [2]bool{}))

	var wants [2]atomic.Bool

	var turn atomic.Int32
	count := 0
	steps.Together(2, func(me int) {
		for range 20 {
			wants[me].Store(true)
			turn.Store(int32(1 - me))
			for wants[1-me].Load() && turn.Load() != int32(me) {
				runtime.Gosched()
			}
			count++
			wants[me].Store(false)
		}
	})
	fmt.Println(count)
}

// A goroutine receives from the channel of main's ticker, also with the timers of Go before 1.23, whose
// channels look like any other.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

func main() {
	ticks := time.Tick(time.Millisecond)
	steps.InTurn(func() {
		for range 50 {
			<-ticks
		}
		fmt.Println("50 ticks")
	})
}

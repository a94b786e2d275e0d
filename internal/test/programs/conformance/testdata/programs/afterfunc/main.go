// A timer's function runs once, although other goroutines stop and reset the timer.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

func main() {
	var timer *time.Timer
	fired, count := make(chan int), 0
	steps.InTurn(func() { timer = time.AfterFunc(time.Hour, func() { count++; fired <- count }) })

	fmt.Println(timer.Stop(), timer.Stop())
	for range 3 {
		steps.InTurn(func() { fmt.Println(timer.Reset(time.Millisecond)) })
		fmt.Println(<-fired)
	}
}

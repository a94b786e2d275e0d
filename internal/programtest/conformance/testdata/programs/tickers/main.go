// A goroutine that names a global ticker stays with it and paces others.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

var ticker = time.NewTicker(time.Millisecond)

func pace(beats chan<- int) {
	for i := range 5 {
		<-ticker.C
		beats <- i
	}
	ticker.Stop()
	close(beats)
}

func main() {
	beats := make(chan int)
	go pace(beats)
	steps.InTurn(func() {
		for i := range beats {
			fmt.Println("beat", i)
		}
	})
}

// Selects meet selects on unbuffered channels: each takes one case, and never meets itself.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func main() {
	a, b, stop := make(chan int), make(chan int), make(chan bool)
	finish := sync.OnceFunc(func() { close(stop) })
	var balance [4]int
	steps.Together(4, func(me int) {
		defer finish()
		for i := range 100 {
			mine, got := 4*i+me, -1
			select {
			case a <- mine:
			case b <- mine:
			case got = <-a:
			case got = <-b:
			case <-stop:
				return
			}

			switch {
			case got < 0:
				balance[me] -= mine
			case got%4 == me:
				fmt.Println("met itself")
			default:
				balance[me] += got
			}
		}
	})
	fmt.Println(balance[0] + balance[1] + balance[2] + balance[3])
}

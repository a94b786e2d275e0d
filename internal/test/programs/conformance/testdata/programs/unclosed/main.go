// The producer forgets to close its channel: a deadlock, but only after its sleep.
package main

import (
	"fmt"
	"time"
)

func main() {
	c := make(chan int)
	go func() {
		time.Sleep(50 * time.Millisecond)
		c <- 1
	}()
	for v := range c {
		fmt.Println(v)
	}
}

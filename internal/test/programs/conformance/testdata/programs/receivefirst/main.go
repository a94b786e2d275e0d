// A receive happens before the completion of the send that it makes room for.
package main

import (
	"fmt"

	"corpus/internal/steps"
)

func main() {
	for i := range 4 {
		c, note := make(chan bool), ""
		go func() { note = fmt.Sprint("written by receiver ", i); <-c }()
		c <- true
		fmt.Println(note)
	}

	lock, count := make(chan struct{}, 1), 0
	steps.Together(4, func(int) {
		for range 100 {
			lock <- struct{}{}
			count++
			<-lock
		}
	})
	fmt.Println(count)
}

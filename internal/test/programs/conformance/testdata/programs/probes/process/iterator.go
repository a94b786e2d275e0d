package main

import (
	"fmt"
	"iter"
	"os"
	"time"

	"corpus/internal/steps"
)

// iterator leaves a goroutine in each of two processes whose iterator is blocked. It prints the
// nanoseconds that each can have worked at most, and ends well after that time.
func iterator() {
	began, arrived := time.Now(), make(chan bool)
	for range 2 {
		go pull(arrived)
	}
	<-arrived
	<-arrived

	most := time.Since(began)
	fmt.Print(int64(most))
	time.Sleep(2 * most)
	steps.Away(func() { os.Exit(0) })
}

func pull(arrived chan<- bool) {
	next, _ := iter.Pull(func(func(int) bool) {
		arrived <- true
		select {}
	})
	next()
}

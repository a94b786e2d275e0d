package main

import (
	"os"
	"sync"
	"time"

	"corpus/internal/steps"
)

var (
	turn  sync.Mutex
	baton = make(chan int)
)

// busy never ends. Home computes, and the members pass a lock and values to each other.
func busy() {
	steps.Together(3, func(int) {
		for atHome := os.Getpid() == home; ; {
			if !atHome {
				turn.Lock()
				turn.Unlock()
				select {
				case baton <- 1:
				case <-baton:
				}
				time.Sleep(5 * time.Millisecond)
			}
		}
	})
}

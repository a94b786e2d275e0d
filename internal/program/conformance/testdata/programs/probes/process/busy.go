package main

import (
	"os"
	"sync"
	"time"

	"corpus/internal/steps"
)

var turn sync.Mutex

// busy never ends. Home computes, and the members pass a lock to each other.
func busy() {
	steps.Together(3, func(int) {
		for atHome := os.Getpid() == home; ; {
			if !atHome {
				turn.Lock()
				turn.Unlock()
				time.Sleep(5 * time.Millisecond)
			}
		}
	})
}

package main

import (
	"time"

	"corpus/internal/steps"
)

// sleepers runs a feeder, and a pool whose jobs only sleep. Each worker first computes for the given time.
func sleepers(setup time.Duration) {
	jobs := make(chan time.Duration)
	go func() {
		defer close(jobs)
		for range 36 {
			jobs <- 500 * time.Millisecond
		}
	}()

	steps.Together(6, func(int) {
		for began := time.Now(); time.Since(began) < setup; {
		}
		for pause := range jobs {
			time.Sleep(pause)
		}
	})
}

package main

import (
	"time"

	"corpus/internal/steps"
)

// sleepers runs a feeder, and a pool whose jobs only sleep.
func sleepers() {
	jobs := make(chan time.Duration)
	go func() {
		defer close(jobs)
		for range 60 {
			jobs <- 100 * time.Millisecond
		}
	}()

	steps.Together(6, func(int) {
		for pause := range jobs {
			time.Sleep(pause)
		}
	})
}

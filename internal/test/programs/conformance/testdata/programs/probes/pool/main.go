// Pool runs a worker for each processor. It prints a line before and after the tasks that count, and
// with "forever" it never ends.
//
//	pool unbuffered|buffered|range|atomic TASKS|forever
package main

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"
)

func main() {
	kind, workers := os.Args[1], runtime.GOMAXPROCS(0)
	count, err := strconv.Atoi(os.Args[2])
	if err != nil {
		count = math.MaxInt / 2
	}
	warmUp := 8 * workers

	tasks, results := make(chan int), make(chan int)
	if kind != "unbuffered" {
		tasks, results = make(chan int, 64), make(chan int, 64)
	}
	var next atomic.Int64
	take := func() int {
		if kind == "atomic" {
			return int(next.Add(1))
		}
		return <-tasks
	}

	for range workers {
		go func() {
			if kind == "range" {
				for task := range tasks {
					time.Sleep(2 * time.Millisecond)
					results <- task
				}
			}
			for {
				task := take()
				time.Sleep(2 * time.Millisecond)
				results <- task
			}
		}()
	}

	// Main feeds and collects, so that both happen at home.
	feed := tasks
	if kind == "atomic" {
		feed = nil
	}
	for sent, done := 0, 0; done < warmUp+count; {
		select {
		case feed <- sent:
			sent++
		case <-results:
			if done++; done == warmUp {
				fmt.Println("warm")
			}
		}
	}
	fmt.Println("done")
}

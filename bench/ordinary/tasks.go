package main

import (
	"os"
	"slices"
	"sync"
	"time"
)

// stepsPerMillisecond calibrates a task. A task that watched the clock instead would also make
// progress while it has no processor.
func stepsPerMillisecond() int {
	const steps = 500_000

	seconds := make([]float64, 301)
	for i := range seconds {
		seconds[i] = locals(inMain, steps).Seconds
	}
	slices.Sort(seconds)
	return int(steps / seconds[len(seconds)/2] / 1000)
}

type result struct {
	task, process int
	value         uint64
}

func runTask(task, steps int) result {
	return result{task, os.Getpid(), generate(uint64(task), steps)}
}

func goroutinePerTask(count, steps int) figures {
	results := make([]result, count)
	start := time.Now()

	var wg sync.WaitGroup
	for task := range count {
		wg.Add(1)
		go func() {
			defer wg.Done()
			results[task] = runTask(task, steps)
		}()
	}
	wg.Wait()

	return checkResults(results, steps, time.Since(start))
}

func pool(count, steps, capacity int) figures {
	const workers = 4

	tasks, finished := make(chan int, capacity), make(chan result, capacity)
	results := make([]result, count)
	start := time.Now()

	for range workers {
		go func() {
			for task := range tasks {
				finished <- runTask(task, steps)
			}
		}()
	}
	go func() {
		for task := range count {
			tasks <- task
		}
		close(tasks)
	}()

	for range count {
		r := <-finished
		results[r.task] = r
	}
	return checkResults(results, steps, time.Since(start))
}

func checkResults(results []result, steps int, took time.Duration) figures {
	home, elsewhere := os.Getpid(), 0
	for task, r := range results {
		expect("the result of a task", r.value, jump(uint64(task), steps))
		if r.process != home {
			elsewhere++
		}
	}
	return figures{Seconds: took.Seconds(), Elsewhere: float64(elsewhere) / float64(len(results))}
}

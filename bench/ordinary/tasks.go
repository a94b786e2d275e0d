package main

import (
	"log"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// stepsPerMillisecond calibrates a task. A task that watched the clock instead would also make
// progress while it has no processor.
//
// The samples are in CPU time. By the wall clock, the tasks of a busy machine could come out so short
// that placement keeps them all at home.
func stepsPerMillisecond() int {
	const steps = 500_000

	seconds := make([]float64, 301)
	for i := range seconds {
		before := cpuTime()
		locals(inMain, steps)
		seconds[i] = (cpuTime() - before).Seconds()
	}
	slices.Sort(seconds)
	return int(steps / seconds[len(seconds)/2] / 1000)
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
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

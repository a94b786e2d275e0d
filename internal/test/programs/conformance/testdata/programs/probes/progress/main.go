// Progress runs 100 tasks in a pool of the shape that its argument names. The tasks from the 61st on wait for a byte of
// input, and the program ends with its input.
package main

import (
	"io"
	"os"
	"sync"
)

const tasks, free, workers = 100, 60, 4

var (
	gate  = make(chan struct{})
	group sync.WaitGroup
)

func work(task int) int {
	if task >= free {
		<-gate
	}
	return task
}

func ranging(jobs <-chan int, results chan<- int) {
	defer group.Done()
	for task := range jobs {
		results <- work(task)
	}
}

func selecting(jobs <-chan int, _ chan<- int) {
	defer group.Done()
	for quit := make(chan int); ; {
		select {
		case <-quit:
		case task, ok := <-jobs:
			if !ok {
				return
			}
			work(task)
		}
	}
}

func countingDown(jobs <-chan int, _ chan<- int) {
	for task := range jobs {
		work(task)
		group.Done()
	}
}

func feed(worker func(<-chan int, chan<- int), capacity, awaited int) {
	jobs, results := make(chan int, capacity), make(chan int, tasks)
	group.Add(awaited)
	for range workers {
		go worker(jobs, results)
	}
	for task := range tasks {
		jobs <- task
	}
	close(jobs)
}

func startEach(limit int, addsAtOnce bool) {
	slots := make(chan bool, limit)
	if addsAtOnce {
		group.Add(tasks)
	}
	for task := range tasks {
		slots <- true
		if !addsAtOnce {
			group.Add(1)
		}
		go func() {
			defer group.Done()
			work(task)
			<-slots
		}()
	}
}

func openGate() {
	os.Stdin.Read(make([]byte, 1))
	close(gate)
}

func main() {
	go openGate()

	switch os.Args[1] {
	case "closed":
		feed(ranging, tasks, workers)
	case "select":
		feed(selecting, tasks, workers)
	case "bounded":
		feed(ranging, 10, workers)
	case "countdown":
		feed(countingDown, 0, tasks)
	case "group":
		startEach(tasks, false)
	case "semaphore":
		startEach(workers, false)
	case "announced":
		startEach(workers, true)
	case "rounds":
		for task := range tasks {
			if group.Go(func() { work(task) }); task%10 == 9 {
				group.Wait()
			}
		}
	}
	group.Wait()
	io.Copy(io.Discard, os.Stdin)
}

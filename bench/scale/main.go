// Command scale is a pool of workers whose tasks sleep, so that many processes fit on few cores. It
// imports only the standard library. dask_pool.py does the same with Dask.
//
//	scale unbuffered|buffered|atomic WORKERS DURATION
//
// It prints a line of JSON when it is ready. For each number on its standard input it runs that many
// tasks, checks that each ran once, and prints another line.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

const capacity = 256

type result struct{ task, square, process int }

// A pool hands out the numbers of tasks by a channel, or with byIndex by an atomic counter.
type pool struct {
	tasks    chan int
	results  chan result
	duration time.Duration

	byIndex bool
	next    atomic.Int64
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 4 {
		log.Fatal("usage: scale unbuffered|buffered|atomic WORKERS DURATION")
	}
	workers, _ := strconv.Atoi(os.Args[2])
	duration, err := time.ParseDuration(os.Args[3])
	if err != nil || workers < 1 {
		log.Fatalf("%q workers with tasks of %q cannot run", os.Args[2], os.Args[3])
	}

	p := &pool{tasks: make(chan int), results: make(chan result), duration: duration, byIndex: os.Args[1] == "atomic"}
	if os.Args[1] != "unbuffered" {
		p.tasks, p.results = make(chan int, capacity), make(chan result, capacity)
	}
	for range workers {
		go work(p)
	}

	reply(map[string]float64{"home": float64(os.Getpid())})
	for count := 0; ; {
		if _, err := fmt.Scan(&count); err != nil {
			return
		}
		reply(p.run(count, workers))
	}
}

func work(p *pool) {
	process := os.Getpid()
	runTask := func(task int) {
		time.Sleep(p.duration)
		p.results <- result{task, task * task, process}
	}

	for n := range p.tasks {
		if !p.byIndex {
			runTask(n)
			continue
		}

		// n is the number of tasks. The worker reports that it has ended with a task that does not exist.
		for task := int(p.next.Add(1)) - 1; task < n; task = int(p.next.Add(1)) - 1 {
			runTask(task)
		}
		p.results <- result{task: -1}
	}
}

func (p *pool) run(count, workers int) map[string]float64 {
	start, awaited := time.Now(), count
	if p.byIndex {
		p.next.Store(0)
		awaited += workers
	}
	go p.feed(count, workers)

	ran, processes := make([]bool, count), map[int]bool{}
	for range awaited {
		r := <-p.results
		if r.task < 0 {
			continue
		}
		if ran[r.task] || r.square != r.task*r.task {
			log.Fatalf("task %d ran twice, or has the wrong result %d", r.task, r.square)
		}
		ran[r.task], processes[r.process] = true, true
	}
	return map[string]float64{"seconds": time.Since(start).Seconds(), "processes": float64(len(processes))}
}

func (p *pool) feed(count, workers int) {
	if p.byIndex {
		for range workers {
			p.tasks <- count
		}
		return
	}
	for task := range count {
		p.tasks <- task
	}
}

func reply(values map[string]float64) {
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"Values": values}); err != nil {
		log.Fatal(err)
	}
}

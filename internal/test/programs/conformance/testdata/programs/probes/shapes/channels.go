package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// pool has the loop whose send and next receive are one request to home.
func pool(capacity int) {
	queue, results := feed(capacity), make(chan result, capacity)
	printResults(results, start(func(int) {
		for task := range queue {
			results <- result{task, value(task)}
		}
	}))
}

func localSum() {
	queue, results := make(chan int), make(chan result)
	wait := start(func(int) {
		sum := 0
		for task := range queue {
			sum += value(task)
		}
		results <- result{0, sum}
	})

	for task := range tasks {
		queue <- task
	}
	close(queue)
	printResults(results, wait)
}

func twoEffects() {
	var begun atomic.Int64
	queue, results := feed(tasks), make(chan result, 1)
	printResults(results, start(func(int) {
		for task := range queue {
			begun.Add(1)
			results <- result{task, 100_000}
			results <- result{task, value(task)}
		}
	}))
	fmt.Println(begun.Load())
}

// pipeline passes objects from member to member. Each stage changes them, and their order counts.
func pipeline() {
	type item struct{ trail []int }
	links := [workers + 1]chan *item{make(chan *item, tasks), make(chan *item), make(chan *item, 2), make(chan *item), make(chan *item, 1)}
	defer start(func(stage int) {
		defer close(links[stage+1])
		count := 0
		for it := range links[stage] {
			count++
			it.trail[0] += 100
			it.trail = append(it.trail, value(stage+count))
			links[stage+1] <- it
		}
	})()

	for task := range tasks / 2 {
		links[0] <- &item{[]int{task}}
	}
	close(links[0])
	for it := range links[workers] {
		fmt.Print(it.trail)
	}
	fmt.Println()
}

func untilCancelled() {
	ctx, cancel := context.WithCancel(context.Background())
	queue, results := make(chan int), make(chan result)
	wait := start(func(int) {
		for {
			select {
			case <-ctx.Done():
				return
			case task := <-queue:
				select {
				case results <- result{task, value(task)}:
				case <-ctx.Done():
					fmt.Println("task", task, "is left over")
				}
			}
		}
	})

	var sums [tasks]int
	for next, received, open := 0, 0, queue; received < tasks; {
		select {
		case open <- next:
			if next++; next == tasks {
				open = nil
			}
		case r := <-results:
			sums[r.task] += r.value
			received++
		}
	}
	cancel()
	wait()
	fmt.Println(sums)
}

// withTicker sends results only at a tick, so it hangs if a ticker does not move with its goroutine.
func withTicker() {
	queue, results := feed(0), make(chan result, 3)
	printResults(results, start(func(int) {
		ticker := time.NewTicker(time.Millisecond + 2*taskTime)
		defer ticker.Stop()

		var batch []result
		for open := queue; open != nil || len(batch) > 0; {
			select {
			case task, ok := <-open:
				if ok {
					batch = append(batch, result{task, value(task)})
				} else {
					open = nil
				}
			case <-ticker.C:
				for _, r := range batch {
					results <- r
				}
				batch = batch[:0]
			case <-time.After(time.Hour):
				fmt.Println("a timer has fired early")
			}
		}
	}))
}

func semaphores() {
	slots, weighted, sums := make(chan struct{}, 4), semaphore.NewWeighted(3), make([]int, tasks/2)
	var group sync.WaitGroup
	for task := range sums {
		group.Go(func() {
			defer countMove(os.Getpid())
			slots <- struct{}{}
			defer func() { <-slots }()
			sums[task] += value(task)

			weight := int64(1 + task%2)
			weighted.Acquire(context.Background(), weight)
			defer weighted.Release(weight)
			sums[task] += value(-task)
		})
	}
	group.Wait()
	fmt.Println(sums, len(slots), weighted.TryAcquire(3), weighted.TryAcquire(1))
}

var veterans struct {
	orders  [workers]chan int
	reports chan result
	served  int
}

// standing keeps its workers from round to round, so each is lost far more often than three times.
func standing() {
	if veterans.reports == nil {
		veterans.reports = make(chan result)
		for worker := range workers {
			veterans.orders[worker] = make(chan int, worker%2)
			go serveOrders(veterans.orders[worker], veterans.reports)
		}
	}

	var sums [tasks]int
	for first := 0; first < tasks; first += workers {
		veterans.served++
		for worker, orders := range veterans.orders {
			orders <- first + worker
		}
		for range workers {
			r := <-veterans.reports
			sums[r.task] += r.value - veterans.served
		}
	}
	fmt.Println(sums)
}

func serveOrders(orders <-chan int, reports chan<- result) {
	served, process := 0, os.Getpid()
	for task := range orders {
		countMove(process)
		served, process = served+1, os.Getpid()
		reports <- result{task, value(task) + served}
	}
}

// Workers pause between their operations, so that home performs those of the members.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	workers = 8
	tasks   = 96
)

func pause() { time.Sleep(100 * time.Microsecond) }

func inEachWorker(work func(worker int)) *sync.WaitGroup {
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() { work(worker) })
	}
	return &wg
}

type task struct {
	number int
	input  *int
	reply  chan string
}

// pool checks that each task arrives once, in order, and behind the writes that preceded it.
func pool(capacity int) {
	todo, done := make(chan task, capacity), make(chan *task, capacity)
	inputs, squares := make([]int, tasks), make([]int, tasks)
	wg := inEachWorker(func(int) {
		last := -1
		for t := range todo {
			if t.number <= last {
				panic("tasks out of order")
			}
			last = t.number
			pause()
			squares[t.number] = *t.input * *t.input
			t.reply <- fmt.Sprint(t.number)
			done <- &t
		}
	})
	go func() {
		for i := range tasks {
			inputs[i] = i + 1
			todo <- task{i, &inputs[i], make(chan string, 1)}
		}
		close(todo)
	}()

	sum := 0
	for i := range tasks {
		t := <-done
		if <-t.reply != fmt.Sprint(t.number) {
			panic("the reply of another task")
		}
		sum += squares[t.number]
		if i == tasks/2 {
			runtime.GC()
		}
	}
	wg.Wait()
	fmt.Println("pool", capacity, sum)
}

// selects ends its workers by a close, while they wait for several channels.
func selects() {
	small, large, quit := make(chan int), make(chan int, 3), make(chan struct{})
	results := make(chan int, 2*tasks)
	var never chan int
	wg := inEachWorker(func(int) {
		for {
			select {
			case n := <-small:
				results <- n
			case n := <-large:
				results <- 1000 * n
			case never <- 0:
			case <-quit:
				return
			}
			pause()
		}
	})

	for i := range tasks {
		small <- i
		large <- i
	}
	sum := 0
	for range 2 * tasks {
		sum += <-results
	}
	close(quit)
	wg.Wait()
	fmt.Println("selects", sum)
}

// semaphore checks the capacity of a channel.
func semaphore() {
	slots, inside := make(chan struct{}, 1), 0
	inEachWorker(func(int) {
		for range tasks / workers / 2 {
			slots <- struct{}{}
			before := inside
			pause()
			inside = before + 1
			<-slots
			pause()
		}
	}).Wait()
	fmt.Println("semaphore", inside, len(slots))
}

// closedUnderSenders has its channel closed while sends wait. The race detector objects to that, but
// the language defines it.
func closedUnderSenders() {
	c := make(chan int)
	var panics atomic.Int32
	wg := inEachWorker(func(worker int) {
		defer func() {
			if recover() != nil {
				panics.Add(1)
			}
		}()
		for {
			c <- worker
			pause()
		}
	})

	for range tasks {
		<-c
	}
	close(c)
	wg.Wait()
	fmt.Println("panics", panics.Load())
}

// ring has its workers send to the channel that they receive from, until a close ends them. A worker
// whose send has panicked must not have taken a value too.
func ring() {
	c, stuck := make(chan int, workers), make(chan int, tasks)
	var arrived sync.WaitGroup
	arrived.Add(workers)
	wg := inEachWorker(func(int) {
		for hops := range c {
			pause()
			if hops == 0 {
				arrived.Done()
				continue
			}
			c <- hops - 1
		}
	})
	for range workers {
		c <- tasks / workers
	}
	arrived.Wait()
	close(c)
	wg.Wait()

	for i := range tasks {
		stuck <- i
	}
	results := make(chan int, tasks)
	var sent atomic.Int32
	wg = inEachWorker(func(int) {
		defer func() { recover() }()
		for n := range stuck {
			pause()
			out := results
			if sent.Add(1) > tasks/2 {
				out = c
			}
			out <- n
		}
	})
	wg.Wait()
	fmt.Println("ring", len(results), len(stuck))
}

func words() {
	var next atomic.Int64
	var last, down atomic.Uint32
	var claimed atomic.Int32
	taken, swapped, wins := make([]int, tasks), make([]uint32, tasks), make([]int, workers)
	inEachWorker(func(worker int) {
		for i := next.Add(1) - 1; i < tasks; i = next.Add(1) - 1 {
			taken[i]++
			swapped[i] = last.Swap(uint32(i + 1))
			if down.Add(^uint32(0)) < 1<<31 {
				panic("the counter has not wrapped")
			}
			if claimed.CompareAndSwap(0, -1) {
				wins[worker]++
			}
			pause()
		}
	}).Wait()

	sum, winners := last.Load(), 0
	for i, n := range taken {
		if n != 1 {
			panic("an index was not taken once")
		}
		sum += swapped[i]
	}
	for _, n := range wins {
		winners += n
	}
	fmt.Println("words", next.Load(), sum, int32(down.Load()), claimed.Load(), winners)
}

func main() {
	pool(0)
	pool(4)
	selects()
	semaphore()
	closedUnderSenders()
	ring()
	words()
}

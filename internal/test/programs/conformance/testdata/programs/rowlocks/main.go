// Workers sweep over rows that each have a mutex. Every mutex keeps its meaning, whichever token stands for it.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const workers, rows, sweeps = 4, 120, 4

func each(work func(worker int)) {
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() { work(worker) })
	}
	wg.Wait()
}

type ballot struct {
	sync.Mutex
	votes map[int]int
}

// ballots are objects with a map each. The workers also count their votes, and take turns at one more lock.
func ballots() {
	box := make([]*ballot, rows)
	for i := range box {
		box[i] = &ballot{votes: map[int]int{}}
	}

	var cast atomic.Int64
	var mu sync.Mutex
	finished, uncounted := 0, 0
	each(func(worker int) {
		for sweep := range sweeps {
			for i := range box {
				b := box[(i*7+worker*31)%rows]
				b.Lock()
				b.votes[sweep%2]++
				b.Unlock()
				cast.Add(1)
			}

			mu.Lock()
			if finished++; cast.Load() < int64(finished*rows) {
				uncounted++
			}
			mu.Unlock()
		}
	})

	outcomes := map[string]int{}
	for _, b := range box {
		outcomes[fmt.Sprint(b.votes)]++
	}
	fmt.Println("ballots:", outcomes, cast.Load(), finished, uncounted)
}

type account struct {
	mu      sync.Mutex
	balance int
}

var accounts [rows]account

// transfers hold two locks at once. An audit holds all, and so keeps the others waiting.
func transfers() {
	unbalanced := make([]int, workers)
	each(func(worker int) {
		for range sweeps {
			for i := range rows - 1 - worker {
				from, to := &accounts[i], &accounts[i+1+worker]
				from.mu.Lock()
				to.mu.Lock()
				from.balance -= i
				to.balance += i
				to.mu.Unlock()
				from.mu.Unlock()
			}

			total := 0
			for i := range accounts {
				accounts[i].mu.Lock()
				total += accounts[i].balance
			}
			if total != 0 {
				unbalanced[worker]++
			}
			for i := range accounts {
				accounts[i].mu.Unlock()
			}
		}
	})
	fmt.Println("transfers:", unbalanced, accounts[0].balance, accounts[rows/2].balance, accounts[rows-1].balance)
}

type cell struct {
	sync.Mutex
	visits int
}

// mixed has workers that try, that sleep with a row locked, and that unlock a row of another goroutine.
func mixed() {
	cells := make([]cell, rows)
	each(func(worker int) {
		for sweep := range sweeps {
			for i := range cells {
				c := &cells[i]
				if worker == 0 && i%16 == 0 {
					for !c.TryLock() {
						runtime.Gosched()
					}
				} else {
					c.Lock()
				}

				visits := c.visits
				if worker == 1 && i == 50+sweep {
					time.Sleep(time.Millisecond)
				}
				if worker == 2 && i == 100 {
					go func() {
						c.visits = visits + 1
						c.Unlock()
					}()
					continue
				}
				c.visits = visits + 1
				c.Unlock()
			}
		}
	})

	counts := map[int]int{}
	for i := range cells {
		cells[i].Lock()
		counts[cells[i].visits]++
	}
	fmt.Println("mixed:", counts)
}

type shard struct {
	sum int
	mu  sync.Mutex
}

// apart gives each worker rows of its own. They meet after each sweep.
func apart() {
	const meetings = 24
	shards, turns := make([]shard, workers*64), make(chan int, 1)
	turns <- 0
	each(func(worker int) {
		for range meetings {
			for i := range 64 {
				s := &shards[worker*64+i]
				s.mu.Lock()
				s.sum += i
				s.mu.Unlock()
			}
			turns <- <-turns + 1
		}
	})

	total := 0
	for i := range shards {
		total += shards[i].sum
	}
	fmt.Println("apart:", total, <-turns)
}

func main() {
	ballots()
	transfers()
	mixed()
	apart()
}

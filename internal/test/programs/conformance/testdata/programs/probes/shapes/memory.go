package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// neighbours adds to single bytes, to rows and to columns that lie beside those of other tasks.
func neighbours() {
	const width = 701
	queue, single, rows, columns := feed(2), make([]byte, tasks), make([]byte, tasks*width), make([]byte, tasks*width)
	add := func(task, amount int) {
		single[task] += byte(amount)
		for i := range width {
			rows[task*width+i] += byte(amount + i)
			columns[i*tasks+task] += byte(amount + i)
		}
	}

	start(func(int) {
		for task := range queue {
			add(task, 1)
			add(task, value(task))
		}
	})()
	fmt.Println(single, crc32.ChecksumIEEE(rows), crc32.ChecksumIEEE(columns))
}

func atomicIndex() {
	var next, total atomic.Int64
	sums := make([]int, tasks)
	start(func(int) {
		for task := next.Add(1) - 1; task < tasks; task = next.Add(1) - 1 {
			sums[task]++
			sums[task] += value(int(task))
			for old := total.Load(); !total.CompareAndSwap(old, old+int64(sums[task])); {
				old = total.Load()
			}
		}
	})()
	fmt.Println(sums, next.Load(), total.Load())
}

// lockedQueue walks a binary tree of tasks.
func lockedQueue() {
	var mu sync.Mutex
	changed, queue, unfinished, sums := sync.NewCond(&mu), []int{0}, tasks, make([]int, tasks)
	take := func() (task int, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		for len(queue) == 0 {
			if unfinished == 0 {
				changed.Broadcast()
				return 0, false
			}
			changed.Wait()
		}
		task, queue = queue[0], queue[1:]
		return task, true
	}

	start(func(int) {
		for task, ok := take(); ok; task, ok = take() {
			sums[task] += value(task)

			mu.Lock()
			unfinished--
			for child := 2*task + 1; child < min(2*task+3, tasks); child++ {
				queue = append(queue, child)
				changed.Signal()
			}
			mu.Unlock()
		}
	})()
	fmt.Println(sums, unfinished)
}

func barrier() {
	complete, arrived, generation := sync.NewCond(new(sync.Mutex)), 0, 0
	meet := func() {
		complete.L.Lock()
		defer complete.L.Unlock()
		mine := generation
		if arrived++; arrived == workers {
			arrived, generation = 0, generation+1
			complete.Broadcast()
		}
		for generation == mine {
			complete.Wait()
		}
	}

	cells := []int{1, 2, 3, 4}
	start(func(worker int) {
		for range 3 {
			beside := cells[(worker+1)%workers]
			meet()
			cells[worker]++
			cells[worker] += value(beside)
			meet()
		}
	})()
	fmt.Println(cells, generation)
}

func readersAndWriters() {
	var mu sync.RWMutex
	var credit, debit int
	queue, results := feed(tasks), make(chan result, tasks)
	printResults(results, start(func(int) {
		for task := range queue {
			if task%4 == 1 {
				mu.Lock()
				credit += task
				value(task)
				debit += task
				mu.Unlock()
			}

			mu.RLock()
			before := credit
			results <- result{task, value(task)}
			results <- result{task, before - debit}
			mu.RUnlock()
		}
	}))
	fmt.Println(credit, debit, mu.TryLock())
}

// heldLocks synchronises in the middle of a transfer, with two locks held, and within a Once.
func heldLocks() {
	var locks [6]sync.Mutex
	var balances [6]int
	var opened sync.Once
	queue, results := feed(tasks), make(chan result)
	transfer := func(task, from, to int) {
		locks[from].Lock()
		defer locks[from].Unlock()
		balances[from] -= task
		locks[to].Lock()
		defer locks[to].Unlock()

		before := balances[to]
		results <- result{task, value(task)}
		balances[to] = before + task
	}

	printResults(results, start(func(int) {
		opened.Do(func() {
			balances[0] += 1000
			results <- result{0, value(0)}
		})
		for task := range queue {
			transfer(task, task%3, 3+task/2%3)
		}
	}))
	fmt.Println(balances)
}

func sharedMaps() {
	var mu sync.Mutex
	var claimed sync.Map
	queue, sums, own := feed(tasks), map[string]int{}, make([]map[int]int, tasks)
	for task := range own {
		own[task] = map[int]int{-1: 5}
	}

	start(func(int) {
		for task := range queue {
			own[task][0] += own[task][-1]
			delete(own[task], -1)
			own[task][1] += value(task)
			if _, again := claimed.LoadOrStore(task, true); again {
				fmt.Println("task", task, "is claimed twice")
			}

			mu.Lock()
			sums[fmt.Sprint("key", task%11)] += own[task][1]
			mu.Unlock()
		}
	})()
	fmt.Println(sums, own)
}

// sharedCache reads a sync.Map while others make it grow. An entry is there once its task counts as stored.
func sharedCache() {
	var cache sync.Map
	var stored [tasks]atomic.Bool
	queue, results := feed(tasks), make(chan result)

	printResults(results, start(func(int) {
		for task := range queue {
			cache.Store(task, &result{task, value(task)})
			stored[task].Store(true)
			for other := range tasks {
				isDue := stored[other].Load()
				if entry, found := cache.Load(other); isDue && !found || found && entry.(*result).task != other {
					fmt.Println("task", other, "has the entry", entry)
				}
			}

			entry, _ := cache.Load(task)
			results <- *entry.(*result)
		}
	}))
}

// recycledBuffers has workers put back main's buffers amid their tasks. Main overwrites each one that it gets.
func recycledBuffers() {
	buffers := &sync.Pool{New: func() any { return new([64]int) }}
	queue, results := make(chan *[64]int), make(chan result, tasks)
	wait := start(func(int) {
		for buffer := range queue {
			task := buffer[0]
			buffers.Put(buffer)
			results <- result{task, value(task)}
		}
	})

	for task := range tasks {
		buffer := buffers.Get().(*[64]int)
		buffer[0] = task
		queue <- buffer
	}
	close(queue)
	printResults(results, wait)
}

func limitedGroup() {
	group, ctx := errgroup.WithContext(context.Background())
	group.SetLimit(workers)

	var begun atomic.Int64
	var tickets [tasks]int
	sums := make([]int, tasks)
	for task := range tasks {
		group.Go(func() error {
			defer countMove(os.Getpid())
			tickets[begun.Add(1)-1]++
			sums[task] += value(task)
			if task == tasks/2 {
				return errors.New("one task fails")
			}
			return nil
		})
	}
	err := group.Wait()
	fmt.Println(err, context.Cause(ctx), sums, tickets)
}

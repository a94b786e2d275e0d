// Workers add to counters in tight loops, and do not use the results. Every other goroutine sees the additions in their
// order, behind the writes before them, and in the end.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const workers, rounds = 4, 4000

func each(work func(worker int)) {
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() { work(worker) })
	}
	wg.Wait()
}

// inOrder has a watcher that must never find the second counter ahead of the first.
func inOrder() {
	var first atomic.Int64
	var second atomic.Uint32
	ahead := make(chan int)
	go func() {
		n := 0
		for behind := uint32(0); behind < workers*rounds; time.Sleep(time.Millisecond) {
			if behind = second.Load(); int64(behind) > first.Load() {
				n++
			}
		}
		ahead <- n
	}()

	each(func(int) {
		for range rounds {
			first.Add(1)
			second.Add(1)
		}
	})
	fmt.Println("in order:", <-ahead, first.Load(), second.Load())
}

// published has a reader that relies on the counter alone.
func published() {
	var written atomic.Int64
	values := make([]int, rounds)
	go func() {
		for i := range values {
			values[i] = i + 1
			written.Add(1)
		}
	}()

	missing := 0
	for n := int64(0); n < rounds; time.Sleep(time.Millisecond) {
		if n = written.Load(); n > 0 && values[n-1] != int(n) {
			missing++
		}
	}
	fmt.Println("published:", missing)
}

// awaited has workers that go on only when main has seen all additions. Each waits in another way.
func awaited() {
	var count atomic.Int64
	var seen atomic.Bool
	done := make(chan struct{})
	go func() {
		for count.Load() < workers*rounds {
			time.Sleep(time.Millisecond)
		}
		seen.Store(true)
		close(done)
	}()

	each(func(worker int) {
		for range rounds {
			count.Add(1)
		}
		for isDone := false; !isDone; runtime.Gosched() {
			switch worker {
			case 0, 1:
				isDone = seen.Load()
			case 2:
				select {
				case <-done:
					isDone = true
				default:
				}
			default:
				_, isOpen := <-done
				isDone = !isOpen
			}
		}
	})
	fmt.Println("awaited:", count.Load())
}

// stopped has workers that look at a flag in each round.
func stopped() {
	var count atomic.Int64
	var stop atomic.Bool
	go func() {
		for count.Load() < workers*rounds {
			time.Sleep(time.Millisecond)
		}
		stop.Store(true)
	}()

	own := make([]int64, workers)
	each(func(worker int) {
		n := int64(0)
		for ; !stop.Load(); n++ {
			count.Add(1)
			if n%1024 == 0 {
				runtime.Gosched()
			}
		}
		own[worker] = n
	})
	fmt.Println("stopped:", count.Load() == own[0]+own[1]+own[2]+own[3])
}

// plain has workers that read and reset their own counters without package atomic.
func plain() {
	counts, wrong := make([]int64, workers), make([]int, workers)
	each(func(worker int) {
		for round := range 4 {
			counts[worker] = int64(round)
			for i := range int64(rounds / 4) {
				atomic.AddInt64(&counts[worker], 1)
				if counts[worker] != int64(round)+i+1 {
					wrong[worker]++
				}
			}
		}
	})
	fmt.Println("plain:", wrong, counts)
}

// histogram has many counters, of which some count down.
func histogram() {
	var bins [12]atomic.Int32
	each(func(worker int) {
		for i := range rounds {
			bin := (i + worker) % len(bins)
			bins[bin].Add(int32(bin - 3))
		}
	})

	fmt.Print("histogram:")
	for i := range bins {
		fmt.Print(" ", bins[i].Swap(0))
	}
	fmt.Println()
}

// taken has main empty the counter again and again.
func taken() {
	var count atomic.Uint64
	go each(func(int) {
		for range rounds {
			count.Add(3)
		}
	})

	total := uint64(0)
	for ; total < 3*workers*rounds; time.Sleep(time.Millisecond) {
		total += count.Swap(0)
	}
	fmt.Println("taken:", total, count.Load())
}

func main() {
	inOrder()
	published()
	awaited()
	stopped()
	plain()
	histogram()
	taken()
}

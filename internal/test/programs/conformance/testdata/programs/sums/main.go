// Additions whose results are unused, from several processes at once, are seen by all that follows them.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	workers = 4
	bursts  = 8
	each    = 50
)

// The narrow counters have neighbours that are written plainly, within the same eight bytes.
type counters struct {
	before  uint32
	narrow  atomic.Int32
	wraps   uint32
	after   uint32
	wide    atomic.Int64
	plain   uint64
	address uintptr
	buckets [8]int64
}

// inBursts pauses between bursts, so that the workers overlap and the tokens pass between them.
func inBursts(add func(worker, i int)) {
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() {
			for i := range bursts * each {
				if add(worker, i); i%each == 0 {
					time.Sleep(500 * time.Microsecond)
				}
			}
		})
	}
	wg.Wait()
}

// phases reads and resets the counters plainly.
func phases() {
	c := new(counters)
	for range 3 {
		inBursts(func(worker, i int) {
			c.narrow.Add(-1)
			atomic.AddUint32(&c.wraps, 1<<31+1)
			c.wide.Add(1 << 33)
			atomic.AddUint64(&c.plain, uint64(worker))
			atomic.AddUintptr(&c.address, 2)
			defer atomic.AddInt64(&c.buckets[i%len(c.buckets)], 1)

			switch worker {
			case 1:
				c.before++
			case 2:
				c.after++
			}
		})
		fmt.Println(c.before, c.narrow.Load(), c.wraps, c.after, c.wide.Swap(0), c.plain, c.address, c.buckets)
		c.wraps, c.plain, c.buckets = 0, 7, [8]int64{}
	}
}

var (
	published atomic.Int64
	notes     [workers]int
)

// publishing spins on a load, which sees the writes that have preceded the additions.
func publishing() {
	seen := make(chan int)
	go func() {
		for last := int64(0); last < workers*bursts*each; time.Sleep(2 * time.Millisecond) {
			now := published.Load()
			if now < last {
				panic("the sum has fallen")
			}
			last = now
		}
		seen <- notes[0] + notes[1] + notes[2] + notes[3]
	}()

	go inBursts(func(worker, _ int) {
		notes[worker]++
		published.Add(1)
	})
	fmt.Println("published", <-seen)
}

// draining takes from a counter in every way while others add to it, and loses nothing.
func draining() {
	var pending, drained atomic.Int64
	inBursts(func(worker, i int) {
		pending.Add(1)
		if i%(3*each) != 2*each {
			return
		}

		switch worker {
		case 0:
			drained.Add(pending.Swap(0))
		case 1:
			if n := pending.Load(); pending.CompareAndSwap(n, 0) {
				drained.Add(n)
			}
		case 2:
			if pending.Add(1000) < 1000 {
				panic("a used addition has missed itself")
			}
			drained.Add(-1000)
		}
	})
	fmt.Println("drained", drained.Load()+pending.Load())
}

// crossing is Dekker's pattern on summed words: one of two goroutines sees the other's addition.
func crossing() {
	var words [2]atomic.Int64
	for range 6 {
		inBursts(func(_, _ int) {
			words[0].Add(1)
			words[1].Add(1)
		})

		before := words[0].Load()
		saw := make(chan bool)
		for own := range 2 {
			go func() {
				words[own].Add(1)
				saw <- words[1-own].Load() > before
			}()
		}
		if first, second := <-saw, <-saw; !first && !second {
			panic("both loads have missed the other's addition")
		}
		runtime.GC() // frees the summed words of earlier parts
	}
	fmt.Println("crossed", words[0].Load(), words[1].Load())
}

func main() {
	phases()
	publishing()
	draining()
	crossing()
}

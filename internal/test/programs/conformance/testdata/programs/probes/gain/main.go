// Runs two or more workers in the way that the argument names, and prints whether a member has had any.
// They compute by the clock, so that a fast machine does not make them short.
//
// A busy machine gives a worker little CPU time in that time. So with the second argument "persist", the probe starts
// its workers again and again until one has travelled.
package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	long     = 200 * time.Millisecond
	patience = 30 * time.Second // for persisting
)

var (
	home = os.Getpid()
	away atomic.Bool
)

// compute repeats step. A time in which its process stands still counts as a millisecond.
func compute(duration time.Duration, step func()) {
	for last := time.Now(); duration > 0; {
		step()
		now := time.Now()
		duration -= min(now.Sub(last), time.Millisecond)
		last = now
	}
}

func run(workers int, work func(worker int)) { runUntil(away.Load, workers, work) }

// runUntil runs the workers once, or until isDone reports true if the probe persists.
func runUntil(isDone func() bool, workers int, work func(worker int)) {
	persists := len(os.Args) > 2
	for began := time.Now(); ; {
		var running sync.WaitGroup
		for worker := range workers {
			running.Go(func() {
				if work(worker); os.Getpid() != home {
					away.Store(true)
				}
			})
		}
		running.Wait()

		if !persists || isDone() || time.Since(began) > patience {
			return
		}
	}
}

// runChatty runs two workers whose steps are so frequent that the second should wait for the first.
func runChatty(duration time.Duration, step func(number int)) {
	run(2, func(int) {
		steps := 0
		compute(duration, func() {
			step(steps)
			steps++
		})
	})
}

// sendLargeResults starts workers whose results cost far more to move than to compute.
func sendLargeResults() {
	results := make(chan *node)
	for range 100 {
		go func() { results <- grow(15) }()
	}
	for range 100 {
		<-results
	}
}

// passOnTrees starts jobs that each build a tree and work for a while. Then a helper passes on a result that points into it.
func passOnTrees() {
	const jobs = 24
	results := make(chan *node, jobs)
	run(jobs, func(int) {
		tree := grow(15)
		compute(long/16, func() {})

		var helper sync.WaitGroup
		helper.Go(func() {
			compute(long/16, func() {})
			results <- tree
		})
		helper.Wait()
	})
	fmt.Println(len(results))
}

// contend runs two workers that compute and then add to one tally, and reports whether the sum is right.
func contend() bool {
	const additions = 20_000_000

	common := newTally()
	run(2, func(int) {
		compute(long/16, func() {})
		for range additions {
			common.add()
		}
	})
	return common.count == 2*additions
}

func newFile() *os.File {
	f, err := os.Create("data")
	if err != nil {
		panic(err)
	}
	f.WriteString(strings.Repeat("x", 8<<20))
	return f
}

type node struct{ left, right *node }

func grow(depth int) *node {
	if depth == 0 {
		return nil
	}
	return &node{grow(depth - 1), grow(depth - 1)}
}

type tally struct {
	sync.Mutex
	count int
}

//go:noinline
func newTally() *tally { return new(tally) }

func (t *tally) add() {
	t.Lock()
	t.count++
	t.Unlock()
}

var (
	shards [4096]tally
	forest *node
)

func main() {
	nothing := func() {}
	switch os.Args[1] {
	case "tiny first":
		run(20, func(worker int) { compute(time.Duration(min(worker/4, 1))*long/8, nothing) })
	case "private lock":
		run(2, func(int) { compute(long, newTally().add) })
	case "many locks":
		runChatty(long/2, func(number int) { shards[number%len(shards)].add() })
	case "own processors":
		runtime.GOMAXPROCS(4)
		run(4, func(int) { compute(long/2, nothing) })
	case "file at hand":
		f := newFile()
		run(2, func(int) { compute(long, func() { runtime.KeepAlive(f) }) })
	case "small writes":
		f := newFile()
		runChatty(long/8, func(int) { f.WriteAt([]byte("y"), 0) })
	case "read at":
		f := newFile()
		run(2, func(int) {
			var piece [4096]byte
			for offset := int64(0); offset < 8<<20; offset += int64(len(piece)) {
				if _, err := f.ReadAt(piece[:], offset); err != nil || piece[4095] != 'x' {
					panic(err)
				}
				compute(long/4096, nothing)
			}
		})
	case "mapping":
		f := newFile()
		mapped, err := syscall.Mmap(int(f.Fd()), 0, 8<<20, syscall.PROT_READ, syscall.MAP_SHARED)
		if err != nil {
			panic(err)
		}
		f.Close() // without a later use, the collector may close the file amid the call

		run(2, func(worker int) {
			if compute(long, nothing); mapped[worker<<20] != 'x' {
				panic("the mapping differs")
			}
		})
	case "large heap":
		tree := grow(20)
		run(2, func(int) { compute(long/2, func() { runtime.KeepAlive(tree) }) })
	case "large variable":
		forest = grow(20)
		run(2, func(int) { compute(long/2, func() { runtime.KeepAlive(forest) }) })
	case "unused variable":
		forest = grow(20)
		run(2, func(int) { compute(long/2, nothing) })
	case "large results":
		sendLargeResults()
	case "heavy jobs":
		passOnTrees()
		return
	case "first collection":
		run(1, func(int) {
			// This empties the allocator's caches, so the next small object asks for a collection too.
			runtime.ReadMemStats(new(runtime.MemStats))
			runtime.KeepAlive(make([]byte, 64<<20))
		})
	case "one lock":
		fmt.Println(contend())
		return
	}
	fmt.Println(away.Load())
}

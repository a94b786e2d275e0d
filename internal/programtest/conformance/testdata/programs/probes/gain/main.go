// Runs two or more workers in the way that the argument names, and prints whether a member has had any.
// They compute by the clock, so that a fast machine does not make them short.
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

const long = 200 * time.Millisecond

var (
	home = os.Getpid()
	away atomic.Bool
)

func compute(duration time.Duration, step func()) {
	for began := time.Now(); time.Since(began) < duration; {
		step()
	}
}

func run(workers int, work func(worker int)) {
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			if work(worker); os.Getpid() != home {
				away.Store(true)
			}
		})
	}
	running.Wait()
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

var shards [4096]tally

func main() {
	nothing := func() {}
	switch os.Args[1] {
	case "tiny first":
		run(20, func(worker int) { compute(time.Duration(min(worker/4, 1))*long/8, nothing) })
	case "private lock":
		run(2, func(int) { compute(long, newTally().add) })
	case "many locks":
		run(2, func(int) {
			next := 0
			compute(long/2, func() { shards[next%len(shards)].add(); next++ })
		})
	case "own processors":
		runtime.GOMAXPROCS(4)
		run(4, func(int) { compute(long/2, nothing) })
	case "file at hand":
		f := newFile()
		run(2, func(int) { compute(long, func() { runtime.KeepAlive(f) }) })
	case "small writes":
		f := newFile()
		run(2, func(int) { compute(long/8, func() { f.WriteAt([]byte("y"), 0) }) })
	case "descriptor":
		f := newFile()
		run(2, func(int) { compute(long/8, func() { f.Fd() }) })
	case "read at":
		f := newFile()
		run(2, func(int) {
			var piece [4096]byte
			for offset := int64(0); offset < 8<<20; offset += int64(len(piece)) {
				if _, err := f.ReadAt(piece[:], offset); err != nil || piece[4095] != 'x' {
					panic(err)
				}
				compute(long/2048, nothing)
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
		run(2, func(int) { compute(long/16, func() { runtime.KeepAlive(tree) }) })
	case "large results":
		results := make(chan *node)
		for range 100 {
			go func() { results <- grow(15) }()
		}
		for range 100 {
			<-results
		}
	case "first collection":
		run(1, func(int) {
			// This empties the allocator's caches, so the next small object asks for a collection too.
			runtime.ReadMemStats(new(runtime.MemStats))
			runtime.KeepAlive(make([]byte, 64<<20))
		})
	case "one lock":
		common := newTally()
		run(2, func(int) {
			for range 20_000_000 {
				common.add()
			}
		})
		fmt.Println(common.count)
		return
	}
	fmt.Println(away.Load())
}

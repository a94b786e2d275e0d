// Commuting lets workers in all processes repeat one operation. The test counts the messages between
// the lines "begin" and "end", and answers each on standard input.
//
//	commuting KIND WORKERS
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	warmUp = 100
	rounds = 200
)

// A meter wraps its counter as libraries do: Inc returns the result, which the caller may ignore.
type meter struct{ n atomic.Int64 }

func (m *meter) Inc() int64 { return m.n.Add(1) }

var (
	total  atomic.Uint64
	narrow int32
	calls  meter

	lock    sync.RWMutex
	guarded = 1
	table   sync.Map

	input = bufio.NewScanner(os.Stdin)
)

func add() {
	total.Add(1)
	atomic.AddInt32(&narrow, 1)
	calls.Inc()
}

func read() {
	lock.RLock()
	value := guarded
	lock.RUnlock()
	if stored, _ := table.Load("key"); stored != value {
		panic("a reader has missed a write")
	}
}

func addAndLoad() {
	total.Add(1)
	total.Load()
}

func say(line string) {
	fmt.Println(line)
	input.Scan()
}

// repeat pauses after each operation, so that the workers take turns.
func repeat(operation func(), count int) {
	for range count {
		operation()
		time.Sleep(200 * time.Microsecond)
	}
}

func measure(operation func(), workers int) {
	var warm, done sync.WaitGroup
	start := make(chan struct{})
	var warmed atomic.Int32
	warm.Add(workers)
	for range workers {
		done.Go(func() {
			// No worker stops before all have had their share, however late one begins.
			repeat(operation, warmUp)
			for arrived := warmed.Add(1); int(arrived) < workers; arrived = warmed.Load() {
				repeat(operation, 1)
				extra.Add(1)
			}
			repeat(operation, warmUp)
			warm.Done()

			<-start
			repeat(operation, rounds)
		})
	}

	warm.Wait()
	say("begin")
	close(start)
	done.Wait()
	say("end")
}

// extra counts the operations that workers have made while they waited for others.
var extra atomic.Uint64

// joining has a member join while the words are summed. Its workers must take them for summed too.
func joining(workers int) {
	var stop atomic.Bool
	var made atomic.Uint64
	var wg sync.WaitGroup
	work := func() {
		for !stop.Load() {
			repeat(func() { add(); read() }, 1)
			made.Add(1)
		}
	}
	for range workers {
		wg.Go(work)
	}
	for made.Load() < warmUp*uint64(workers) {
		time.Sleep(20 * time.Millisecond)
	}

	say("join")
	late, _ := strconv.Atoi(input.Text())
	for arrived := make(chan bool); ; time.Sleep(time.Millisecond) {
		wg.Go(func() {
			isLate := os.Getpid() == late
			if arrived <- isLate; isLate {
				// Its first use is a load, for which the right of an adder would not do.
				before := made.Load()
				if total.Load() < before {
					panic("a load has missed additions")
				}
				repeat(func() { add(); read(); made.Add(1) }, rounds)
				stop.Store(true)
			}
		})
		if <-arrived {
			break
		}
	}

	wg.Wait()
	fmt.Println(total.Load() == made.Load(), uint64(narrow) == made.Load(), lock.TryLock())
}

func main() {
	workers, _ := strconv.Atoi(os.Args[2])
	table.Store("key", guarded)
	switch os.Args[1] {
	case "add":
		measure(add, workers)
		want := uint64(workers*(2*warmUp+rounds)) + extra.Load()
		fmt.Println(total.Load() == want, uint64(narrow) == want, uint64(calls.n.Load()) == want)
	case "read":
		measure(read, workers)
		fmt.Println(lock.TryLock())
	case "addAndLoad":
		measure(addAndLoad, workers)
	case "join":
		joining(workers)
	}
}

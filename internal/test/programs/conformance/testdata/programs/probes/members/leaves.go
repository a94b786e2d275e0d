package main

// The functions of this file bring a goroutine of a member into a certain state, and print "ready".
// They go on after a line on standard input, and then wait for the member to leave.

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"corpus/internal/steps"
)

// served has a worker wait for a task in an operation that home performs.
func served() {
	member := readPid()
	inMember := func(f func()) { steps.Where(func(pid int) bool { return pid == member }, f) }

	tasks, results, started := make(chan int), make(chan int), make(chan bool)
	if os.Args[2] == "buffered" {
		tasks = make(chan int, 4)
	}
	for here := false; !here; here = <-started {
		go func() {
			if started <- os.Getpid() == member; os.Getpid() == member {
				for task, ok := takeTask(tasks); ok; task, ok = takeTask(tasks) {
					results <- task * task
				}
			}
		}()
	}

	for isServed := false; !isServed; {
		tasks <- 0
		<-results
		time.Sleep(2 * time.Millisecond)
		inMember(func() { isServed = someGoroutineIsIn("awaitServed", "main.takeTask") })
	}
	fmt.Println("ready")
	fmt.Scan(new(string))

	sum := 0
	for task := range 10 {
		tasks <- task
		sum += <-results
	}
	close(tasks)
	awaitEnd(member)
	fmt.Println(sum)
}

//go:noinline
func takeTask(tasks chan int) (int, bool) {
	task, ok := <-tasks
	return task, ok
}

// rests has a worker contend with main for a lock, until home tells it to rest. Nothing may be spread.
func rests() {
	member := readPid()
	var (
		mu      sync.Mutex
		total   int
		stop    atomic.Bool
		counts  = make(chan int, 1)
		started = make(chan bool, 2)
	)
	contend := func() (count int) {
		for ; !stop.Load(); count++ {
			mu.Lock()
			total++
			mu.Unlock()
		}
		return count
	}

	// Of two goroutines that compute, one travels. The functions of timers stay in their process.
	var chosen atomic.Bool
	for here := false; !here; {
		for range 2 {
			go func() {
				for began := time.Now(); time.Since(began) < 50*time.Millisecond; {
				}
				isChosen := os.Getpid() == member && !chosen.Swap(true)
				if started <- isChosen; isChosen {
					time.AfterFunc(0, announceRest)
					counts <- contend()
				}
			}()
		}
		first, second := <-started, <-started
		here = first || second
	}

	time.AfterFunc(0, func() {
		fmt.Scan(new(string))
		time.Sleep(20 * time.Millisecond) // the worker and the lock meet the member's new state
		stop.Store(true)
	})
	sum := contend() + <-counts
	awaitEnd(member)
	fmt.Println(total - sum)
}

func announceRest() {
	for !someGoroutineIsIn("restIfTold", "member.park") {
		time.Sleep(2 * time.Millisecond)
	}
	fmt.Println("ready")
}

// someGoroutineIsIn reports whether a goroutine of this process has both functions on its stack.
func someGoroutineIsIn(one, other string) bool {
	stacks := make([]byte, 64<<10)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, one) && strings.Contains(stack, other) {
			return true
		}
	}
	return false
}

func awaitEnd(pid int) {
	for syscall.Kill(pid, 0) == nil {
		time.Sleep(time.Millisecond)
	}
}

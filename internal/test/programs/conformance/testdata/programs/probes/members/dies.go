package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// dies has goroutines wait in every way that is no effect, and stops a member that has some of them.
// The others then offer it values and hand it tokens, which it never takes because it is killed.
// The pauses only make that order likely: the output is the same in any other.
func dies() {
	const each = 4 // at least one in every process
	victim := readPid()

	var group sync.WaitGroup
	group.Add(1)
	unbuffered, buffered, selected, never := make(chan int), make(chan int, 1), make(chan int), make(chan int)
	sent, results := make(chan int), make(chan int, 4*each)
	for _, wait := range []func(i int){
		func(int) { results <- <-unbuffered },
		func(int) { results <- <-buffered },
		func(i int) { sent <- 1 << i },
		func(i int) { group.Wait(); results <- 1 << (3*each + i) },
		func(int) {
			select {
			case n := <-selected:
				results <- n
			case never <- 0:
			}
		},
	} {
		for i := range each {
			go wait(i)
		}
	}
	time.Sleep(50 * time.Millisecond)

	stop(victim)
	time.AfterFunc(50*time.Millisecond, func() { syscall.Kill(victim, syscall.SIGKILL) })

	// The functions of timers stay at home.
	group.Done()
	for kind, c := range []chan int{unbuffered, buffered, selected} {
		time.AfterFunc(0, func() {
			for i := range each {
				c <- 1 << (kind*each + i)
			}
		})
	}

	var fromSenders, fromReceivers int
	for range each {
		fromSenders += <-sent
	}
	for range cap(results) {
		fromReceivers += <-results
	}
	fmt.Printf("%x %x\n", fromSenders, fromReceivers)
}

// stop returns when no thread of the process runs any more.
func stop(pid int) {
	syscall.Kill(pid, syscall.SIGSTOP)
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		for {
			if stat, err := os.ReadFile(thread); err != nil || strings.Contains(string(stat), ") T ") {
				break
			}
			time.Sleep(time.Millisecond)
		}
	}
}

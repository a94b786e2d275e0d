package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"corpus/internal/steps"
)

type account struct {
	number int
	next   *account
}

var (
	accounts = map[int]*account{} // paged
	first    *account             // its next one is evicted
)

// joins makes a state with the help of the first members, and has the late one use all of it.
func joins() {
	var (
		numbers  = make([]int, 3000)
		text     string
		names    = map[string]any{"gone": 1}
		wrapped  = make(chan int, 3)
		closed   = make(chan int, 2)
		mu       sync.Mutex
		group    sync.WaitGroup
		count    atomic.Int64
		toLate   = make(chan int)
		fromLate = make(chan int)
		woken    = make(chan int, 3)
	)
	steps.Away(func() {
		numbers[2999], text, names["error"] = 7, strings.Repeat("long ", 1000), os.ErrNotExist
		delete(names, "gone")
		for i := range 5 {
			if wrapped <- i; i < 3 {
				<-wrapped
			}
		}
		closed <- 8
		close(closed)
		mu.Lock()
		group.Add(1)
		count.Add(40)
		os.Setenv("COLOUR", "green")
		syscall.Umask(0o27)
	})

	// These wait in several processes, which have told the others before the late member is there.
	for i := range 3 {
		go func() { toLate <- 1 << i }()
		go func() { n := <-fromLate; group.Wait(); woken <- n }()
	}

	for n := 99; n >= 0; n-- {
		accounts[n] = &account{n, accounts[n+1]}
	}
	runtime.GC()
	steps.Away(func() { first = accounts[0] })
	fmt.Println("ready")

	late := readPid()
	inLate := func(f func()) { steps.Where(func(pid int) bool { return pid == late }, f) }
	inLate(func() {
		fmt.Println(numbers[2999], len(text), names, names["error"] == os.ErrNotExist)
		fmt.Println(len(wrapped), <-wrapped, <-wrapped, <-closed, <-closed)
		fmt.Println(mu.TryLock(), count.Add(2), os.Getenv("COLOUR"), syscall.Umask(0o22))

		length := 0
		for a := first; a != nil; a = a.next {
			length++
		}
		fmt.Println(len(accounts), length, accounts[50].next == accounts[51])

		fmt.Println(<-toLate + <-toLate + <-toLate)
		for i := range 3 {
			fromLate <- 1 << i
		}
		mu.Unlock()
		group.Done()
		numbers[0] = 9
		delete(accounts, 0)
	})

	mu.Lock()
	fmt.Println(<-woken+<-woken+<-woken, numbers[0], len(accounts))
}

// Starts goroutines in the pattern that the argument names, and prints where they have run.
package main

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"time"

	"corpus/internal/steps"
)

var (
	home    = os.Getpid()
	running sync.WaitGroup

	mu   sync.Mutex
	used = map[int]bool{home: true}
)

func finish() {
	mu.Lock()
	used[os.Getpid()] = true
	mu.Unlock()
	running.Done()
}

// heavy computes by the clock, so that a fast machine does not make it short.
func heavy(workers int) {
	running.Add(workers)
	for range workers {
		go func() {
			defer finish()
			for began := time.Now(); time.Since(began) < 300*time.Millisecond; {
			}
		}()
	}
}

func relay(in <-chan int, out chan<- int) {
	defer finish()
	defer close(out)
	for n := range in {
		out <- n + 1
	}
}

func pingPong() {
	ping, pong := make(chan int), make(chan int)
	running.Add(2)
	go relay(ping, pong)
	go func() {
		defer finish()
		defer close(ping)
		for n := 0; n < 5000; n = <-pong {
			ping <- n
		}
	}()
}

func pipeline() {
	a, b, c, d := make(chan int), make(chan int), make(chan int, 8), make(chan int)
	running.Add(4)
	go relay(a, b)
	go relay(b, c)
	go relay(c, d)
	go func() {
		defer finish()
		for range d {
		}
	}()

	for n := range 5000 {
		a <- n
	}
	close(a)
}

func report(name string) {
	if os.Getpid() != home {
		fmt.Println(name)
	}
	running.Done()
}

type server struct{}

func (*server) serve() { report("method") }
func function()        { report("function") }
func generic[T any](T) { report("generic") }
func starter()         { go report("starter") }

// kinds starts one goroutine of each kind in turn. Those away from home print their names.
func kinds() {
	for _, start := range []func(){
		func() { go function() },
		func() { go new(server).serve() },
		func() { go generic(0) },
		starter,
		func() { go report("line") },
		func() { steps.InTurn(func() { report("library") }) },
	} {
		running.Add(1)
		start()
		running.Wait()
	}
}

func main() {
	switch os.Args[1] {
	case "kinds":
		kinds()
		return
	case "siblings":
		heavy(6)
	case "NumCPU":
		heavy(min(runtime.NumCPU(), 6))
	case "GOMAXPROCS":
		heavy(runtime.GOMAXPROCS(0))
	case "pingpong":
		pingPong()
	case "pipeline":
		pipeline()
	}
	running.Wait()
	fmt.Println(len(used))
}

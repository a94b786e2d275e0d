package main

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// A scene brings a worker into one state, in which the test takes its member away or adds one.
var scenes = map[string]func(){
	"computes": func() { oneTask(func() { announce(); compute(longTask) }) },
	"sleeps":   func() { oneTask(func() { announce(); time.Sleep(longTask) }) },
	"endless":  func() { oneTask(func() { stayIn(announce()) }) },
	"waits":    func() { oneTask(func() { announce(); <-released }) },
	"listens":  func() { oneTask(func() { defer listen().Close(); announce(); time.Sleep(longTask) }) },
	"exposed":  func() { oneTask(func() { defer listen().Close(); stayIn(announce()) }) },
	"closed":   func() { oneTask(func() { listen().Close(); stayIn(announce()) }) },
	"poison":   func() { oneTask(func() { announce(); killMember() }) },
	"costly":   func() { oneTask(func() { overspend(); stayIn(announce()) }) },
	"calms":    func() { oneTask(func() { overspend(); workCalmlyIn(announce()) }) },
	"joins":    growingPool,
}

const longTask = 200 * time.Millisecond

var (
	home     = os.Getpid()
	counter  atomic.Int32
	released = make(chan struct{}) // closed at the end of the input
)

// oneTask prints in which process a worker has finished a task.
func oneTask(task func()) {
	queue, finished := make(chan func()), make(chan int, 1)
	go runTasks(queue, finished)
	queue <- task

	input.Scan()
	close(released)
	fmt.Println("finished in", <-finished)
}

func runTasks(queue <-chan func(), finished chan<- int) {
	for task := range queue {
		task()
		finished <- os.Getpid()
	}
}

func announce() (process int) {
	process = os.Getpid()
	fmt.Println(process)
	return process
}

func compute(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
	}
}

// stayIn returns only in another process.
func stayIn(process int) {
	for os.Getpid() == process {
	}
}

// overspend synchronises without pause while it has much private memory.
func overspend() {
	private := make([]byte, 1<<20)
	for range 50_000 {
		private[counter.Add(1)]++
	}
}

// workCalmlyIn is stayIn with a synchronisation now and then.
func workCalmlyIn(process int) {
	for os.Getpid() == process {
		time.Sleep(5 * time.Millisecond)
		counter.Swap(0)
	}
}

func listen() net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	return listener
}

// killMember stands for a task that needs more memory than a machine has.
func killMember() {
	<-released
	if os.Getpid() != home {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

// growingPool runs until all its workers have begun. Then it reads the id of a process, and runs
// until that process has done a task.
func growingPool() {
	type report struct{ worker, count, process int }
	queue, reports := make(chan int, 2*workers), make(chan report)
	for worker := range workers {
		go func() {
			count := 0
			for range queue {
				compute(5 * time.Millisecond)
				count++
				reports <- report{worker, count, os.Getpid()}
			}
		}()
	}

	counts := map[int]int{}
	next := func() (process int) {
		for len(queue) < workers {
			queue <- 0
		}
		r := <-reports
		if counts[r.worker]++; counts[r.worker] != r.count {
			fmt.Println("wrong count:", r, counts)
		}
		return r.process
	}
	for len(counts) < workers {
		next()
	}
	fmt.Println("running")

	input.Scan()
	for joiner, _ := strconv.Atoi(input.Text()); next() != joiner; {
	}
	fmt.Println("the new member works")
}

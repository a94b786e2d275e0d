//go:build linux

// Command churn is a pool of workers for trials that kill its members. It imports only the standard
// library. dask_pool.py does the same with Dask.
//
//	churn WORKERS MILLISECONDS
//
// It prints a line of JSON when it is ready. For each number on its standard input it runs that many
// tasks, checks that each has one result, and prints another line.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"
)

// computing is the part of a task that uses CPU time. Placement judges a worker by its CPU time, and does
// not move one that uses less than 100 µs for each operation on a channel. A worker that only sleeps
// uses about that much, so chance would decide whether a new member gets one.
const computing = time.Millisecond

type result struct {
	task, square    int
	worker, process int
	began           int64 // Unix time in µs
}

type pool struct {
	tasks     chan int
	results   chan result
	processes []int // of each worker's latest task
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: churn WORKERS MILLISECONDS")
	}
	workers, _ := strconv.Atoi(os.Args[1])
	milliseconds, _ := strconv.Atoi(os.Args[2])

	p := pool{make(chan int), make(chan result), make([]int, workers)}
	for worker := range workers {
		go work(worker, time.Duration(milliseconds)*time.Millisecond, p.tasks, p.results)
	}

	reply(nil)
	for count := 0; ; {
		if _, err := fmt.Scan(&count); err != nil {
			return
		}
		reply(p.run(count))
	}
}

func work(worker int, d time.Duration, tasks <-chan int, results chan<- result) {
	for task := range tasks {
		began := time.Now()
		compute(computing)
		for rest := syscall.NsecToTimespec(int64(d - computing)); !holdProcessor(&rest); {
			continue
		}
		results <- result{task, task * task, worker, os.Getpid(), began.UnixMicro()}
	}
}

// compute uses d of CPU time.
func compute(d time.Duration) {
	for end := cpuTime() + d; cpuTime() < end; {
		continue
	}
}

// cpuTime returns the CPU time of the process. That of a thread would not do, because a goroutine may
// change threads.
//
//go:noinline
func cpuTime() time.Duration {
	const processClock = 2 // CLOCK_PROCESS_CPUTIME_ID
	var t syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, processClock, uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		panic(errno)
	}
	return time.Duration(t.Nano())
}

// holdProcessor stands for more computing, so that many processes fit on few cores. It sleeps without the
// scheduler's knowledge, and reports false if it was preempted. With time.Sleep, all workers could
// crowd into one process at no loss.
//
//go:noinline
func holdProcessor(rest *syscall.Timespec) bool {
	_, _, errno := syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(rest)), uintptr(unsafe.Pointer(rest)), 0)
	return errno != syscall.EINTR
}

// run returns the time, the number of processes, and as "left PID" when a worker of that process
// began its first task elsewhere.
func (p pool) run(count int) map[string]float64 {
	start, values := time.Now(), map[string]float64{}
	go func() {
		for task := range count {
			p.tasks <- task
		}
	}()

	ran, used := make([]bool, count), map[int]bool{}
	for range count {
		r := <-p.results
		if ran[r.task] || r.square != r.task*r.task {
			log.Fatalf("task %d has two results, or the wrong result %d", r.task, r.square)
		}
		if before := p.processes[r.worker]; before != r.process {
			values["left "+strconv.Itoa(before)] = float64(r.began)
		}
		ran[r.task], used[r.process], p.processes[r.worker] = true, true, r.process
	}
	values["seconds"], values["processes"] = time.Since(start).Seconds(), float64(len(used))
	return values
}

func reply(values map[string]float64) {
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"Values": values}); err != nil {
		log.Fatal(err)
	}
}

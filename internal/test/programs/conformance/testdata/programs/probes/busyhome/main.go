// Busyhome computes at home while a worker makes requests. It prints whether the worker was in a member, and the least
// CPU time in microseconds that home has used from one request to the next.
package main

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"syscall"
)

const requests = 100

func main() {
	var served, previous, least atomic.Int64
	least.Store(math.MaxInt64)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		now := usedMicroseconds()
		least.Store(min(least.Load(), now-previous.Swap(now)))
		served.Add(1)
	}))

	pids := make(chan int)
	go worker(server.URL, pids)
	for served.Load() < requests {
	}
	fmt.Println(<-pids != os.Getpid(), least.Load())
}

func worker(url string, pids chan int) {
	for range requests {
		response, err := http.Get(url)
		if err != nil {
			panic(err)
		}
		response.Body.Close()
	}
	pids <- os.Getpid()
}

func usedMicroseconds() int64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return (usage.Utime.Nano() + usage.Stime.Nano()) / 1000
}

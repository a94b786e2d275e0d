// Workqueue counts primes: each request is a master that puts ranges into a queue, and workers take them
// out. As copies, any copy submits and the workers of all copies work. In this folder:
//
//	go run . 127.0.0.1:8081
//	distgear run -copies 3 . 127.0.0.1:808{copy}
//
// The answer says how many ranges each copy has searched:
//
//	curl 127.0.0.1:8081/primes/500000
package main

import (
	"context"
	"encoding/json"
	"log"
	"math/big"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"time"
)

const (
	width    = 5000            // of a range
	patience = 2 * time.Second // how long a master waits for a result before it submits the range again
)

// A task asks for the number of primes in [from, to).
type task struct {
	from, to int64
	done     chan<- result
}

type result struct {
	primes int
	worker string
}

var queue = make(chan task)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: workqueue ADDRESS")
	}
	address := os.Args[1]

	for range runtime.GOMAXPROCS(0) {
		go worker(address)
	}

	http.HandleFunc("GET /primes/{below}", master)
	log.Fatal(http.ListenAndServe(address, nil))
}

func worker(name string) {
	for t := range queue {
		primes := 0
		for n := t.from; n < t.to; n++ {
			if big.NewInt(n).ProbablyPrime(0) {
				primes++
			}
		}
		t.done <- result{primes, name}
	}
}

func master(w http.ResponseWriter, r *http.Request) {
	below, err := strconv.ParseInt(r.PathValue("below"), 10, 64)
	if err != nil || below < 0 || below > 10_000_000 {
		http.Error(w, "want a number from 0 to 10000000", http.StatusBadRequest)
		return
	}

	ranges := (below + width - 1) / width
	results := make(chan result, ranges) // no sender waits if the client has gone
	for i := range ranges {
		go submit(r.Context(), i*width, min((i+1)*width, below), results)
	}

	primes, searched := 0, map[string]int{}
	for range ranges {
		select {
		case part := <-results:
			primes += part.primes
			searched[part.worker]++
		case <-r.Context().Done():
			return
		}
	}

	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(map[string]any{"primes": primes, "ranges": searched}); err != nil {
		log.Print(err)
	}
}

// submit sends one result for a range, unless ctx ends. A task is lost if the copy that took it is
// killed, so submit tries again when the result is late.
func submit(ctx context.Context, from, to int64, results chan<- result) {
	for wait := patience; ; wait *= 2 {
		done := make(chan result, 1) // no worker waits for a master that has given up or died
		select {
		case queue <- task{from, to, done}:
		case <-ctx.Done():
			return
		}

		select {
		case part := <-done:
			results <- part
			return
		case <-time.After(wait):
		}
	}
}

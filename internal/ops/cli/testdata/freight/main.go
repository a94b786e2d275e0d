// Freight is pool with data: each number of its input travels to all workers as that many ones in a large array. It also prints
// in how many processes the workers are.
package main

import (
	"bytes"
	"fmt"
	"os"
)

const workers, size = 6, 2 << 20

type result struct{ sum, pid int }

func work(arrays <-chan []byte, results chan<- result) {
	sum := 0
	for array := range arrays {
		sum += bytes.Count(array, []byte{1})
		results <- result{sum, os.Getpid()}
	}
}

func main() {
	var queues [workers]chan []byte
	results := make(chan result)
	for i := range queues {
		queues[i] = make(chan []byte)
		go work(queues[i], results)
	}

	for {
		var n, total int
		if _, err := fmt.Scan(&n); err != nil {
			return
		}
		if n < 0 {
			os.Exit(-n)
		}

		processes := map[int]bool{}
		for _, arrays := range queues {
			arrays <- append(bytes.Repeat([]byte{2}, size-n), bytes.Repeat([]byte{1}, n)...)
			r := <-results
			total, processes[r.pid] = total+r.sum, true
		}
		fmt.Printf("processes: %d, total %d\n", len(processes), total/workers)
	}
}

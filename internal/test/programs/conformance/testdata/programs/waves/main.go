// Waves of goroutines compute, lock, add and send, so that a member's death may hit any of these.
// Each wave prints totals that show a lost or a repeated effect.
package main

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"sync/atomic"
)

var (
	mu      sync.Mutex
	journal []int
	count   atomic.Int32
)

func work(id int, results chan<- int) {
	digest := [32]byte{byte(id)}
	for range 3 {
		for range 500 {
			digest = sha256.Sum256(digest[:])
		}
		mu.Lock()
		journal = append(journal, id)
		mu.Unlock()
		count.Add(1)
	}
	fmt.Print(".")
	results <- int(digest[0])
}

func main() {
	fmt.Println("started")
	for wave := range 12 {
		results, sum := make(chan int, wave%3), 0
		for i := range 5 {
			go work(5*wave+i, results)
		}
		for range 5 {
			sum += <-results
		}
		fmt.Println(sum, len(journal), count.Load())
	}
}

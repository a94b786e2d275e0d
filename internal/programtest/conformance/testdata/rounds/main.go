// Rounds adds up squares with new workers, once for each line of its input. It prints the sum and
// the number of processes that took part.
package main

import (
	"bufio"
	"fmt"
	"os"
	"sync"
)

type tally struct {
	mu        sync.Mutex
	sum       int
	processes map[int]bool
}

func worker(jobs <-chan int, t *tally, done *sync.WaitGroup) {
	defer done.Done()
	t.mu.Lock()
	t.processes[os.Getpid()] = true
	t.mu.Unlock()

	for n := range jobs {
		t.mu.Lock()
		t.sum += n * n
		t.mu.Unlock()
	}
}

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		jobs, t := make(chan int), &tally{processes: map[int]bool{}}
		var done sync.WaitGroup
		for range 6 {
			done.Add(1)
			go worker(jobs, t, &done)
		}

		for n := 1; n <= 100; n++ {
			jobs <- n
		}
		close(jobs)
		done.Wait()
		fmt.Println(t.sum, len(t.processes))
	}
}

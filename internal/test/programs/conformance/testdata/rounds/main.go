// Rounds adds up squares with new workers, once for each line of its input. It prints the sum and
// the number of processes that took part. For the line "hold N" it first waits until N processes have a
// worker, prints an empty line, and reads one.
package main

import (
	"bufio"
	"fmt"
	"os"
	"sync"
	"time"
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

		var processes int
		if _, err := fmt.Sscanf(input.Text(), "hold %d", &processes); err == nil {
			t.awaitProcesses(processes)
			fmt.Println()
			input.Scan()
		}

		for n := 1; n <= 100; n++ {
			jobs <- n
		}
		close(jobs)
		done.Wait()
		fmt.Println(t.sum, len(t.processes))
	}
}

func (t *tally) awaitProcesses(want int) {
	for got := 0; got < want; time.Sleep(time.Millisecond) {
		t.mu.Lock()
		got = len(t.processes)
		t.mu.Unlock()
	}
}

// Main adds to a table without a lock, and does not synchronise until a worker has seen the entry.
package main

import (
	"fmt"
	"os"
	"time"
)

func worker(numbers map[string]int, pids chan int) {
	pids <- os.Getpid()
	for len(numbers) == 0 {
		time.Sleep(time.Millisecond)
	}
	os.Mkdir("seen", 0o700)
	pids <- 0
}

func main() {
	numbers, pids := map[string]int{}, make(chan int)
	go worker(numbers, pids)
	fmt.Println(<-pids != os.Getpid())

	time.Sleep(300 * time.Millisecond) // the commits that were due have left
	numbers["main"] = 1
	for err := os.ErrNotExist; err != nil; time.Sleep(time.Millisecond) {
		_, err = os.Stat("seen")
	}
	<-pids
}

// Goroutines use a channel without pause until each has had its turn. They are so many that every
// process always has one that waits, which must not starve those of the other processes.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

const rivals = 12

func semaphore() {
	slot := make(chan struct{}, 1)
	served := map[int]bool{}
	steps.Together(rivals, func(i int) {
		for all := false; !all; {
			slot <- struct{}{}
			served[i] = true
			all = len(served) == rivals
			time.Sleep(time.Millisecond)
			<-slot
		}
	})
	fmt.Println(len(served), "have held the semaphore")
}

func senders(capacity int) {
	names := make(chan int, capacity)
	for i := range rivals {
		go func() {
			for {
				names <- i
			}
		}()
	}

	heard := map[int]bool{}
	for len(heard) < rivals {
		heard[<-names] = true
		time.Sleep(time.Millisecond)
	}
	fmt.Println(len(heard), "have sent at capacity", capacity)
}

func receivers(capacity int) {
	jobs, served := make(chan struct{}, capacity), make(chan int, rivals)
	for i := range rivals {
		go func() {
			<-jobs
			served <- i
			for range jobs {
			}
		}()
	}

	for len(served) < rivals {
		jobs <- struct{}{}
		time.Sleep(time.Millisecond)
	}
	close(jobs)
	fmt.Println(len(served), "have received at capacity", capacity)
}

func main() {
	semaphore()
	for capacity := range 2 {
		senders(capacity)
		receivers(capacity)
	}
}

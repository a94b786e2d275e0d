// Leaves a goroutine in each of three processes that waits for ever, prints a line, and hangs.
package main

import (
	"fmt"
	"os"
	"time"
)

func waitForEver(arrived chan<- int, never <-chan struct{}) {
	arrived <- os.Getpid()
	<-never
}

func main() {
	arrived, never := make(chan int), make(chan struct{})
	for processes := map[int]bool{}; len(processes) < 3; {
		go waitForEver(arrived, never)
		processes[<-arrived] = true
	}

	fmt.Println("stuck")
	time.Sleep(time.Hour) // without a timer, the deadlock would be reported
}

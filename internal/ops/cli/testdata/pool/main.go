// Pool has all its workers add each number of its input to a local sum, and prints the total of the sums.
package main

import (
	"fmt"
	"os"
	"strings"
)

const workers = 6

func work(numbers <-chan int, sums chan<- int) {
	sum := 0
	for n := range numbers {
		if strings.Join(os.Args[1:], " ") != "argument" {
			panic("a worker does not see the arguments of home")
		}
		sum += n
		sums <- sum
	}
}

func main() {
	var queues [workers]chan int
	sums := make(chan int)
	for i := range queues {
		queues[i] = make(chan int)
		go work(queues[i], sums)
	}

	for {
		var n, total int
		if _, err := fmt.Scan(&n); err != nil {
			return
		}
		for _, numbers := range queues {
			numbers <- n
			total += <-sums
		}
		fmt.Printf("total %d\n", total/workers)
	}
}

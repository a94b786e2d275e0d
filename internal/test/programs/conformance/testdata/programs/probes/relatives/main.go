// A worker talks with main while a helper that it has started can reach its private map.
package main

import "fmt"

func worker(results chan int) {
	counts, release := map[string]int{}, make(chan bool)
	startHelper(counts, release, results)
	results <- 0
	<-results
	close(release)
}

func startHelper(counts map[string]int, release <-chan bool, results chan<- int) {
	go func() {
		<-release
		counts["helped"]++
		results <- counts["helped"]
	}()
}

func main() {
	results := make(chan int)
	go worker(results)
	results <- <-results
	fmt.Println(<-results)
}

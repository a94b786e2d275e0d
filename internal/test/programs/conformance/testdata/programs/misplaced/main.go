// Goroutines travel before their variables hold anything that keeps them at home. When they come
// to use it they have had no effect yet, so they start again at home.
package main

import (
	"fmt"
	"os"
)

func main() {
	var (
		file    *os.File
		root    *os.Root
		process *os.Process
	)
	ready, results := make(chan struct{}), make(chan bool)
	go func() { <-ready; results <- file.Fd() > 2 }()
	go func() { <-ready; results <- root.Name() == "." }()
	go func() { <-ready; results <- process.Pid == os.Getpid() }()

	file, _ = os.Open(".")
	root, _ = os.OpenRoot(".")
	process, _ = os.FindProcess(os.Getpid())
	close(ready)
	fmt.Println(<-results, <-results, <-results)
}

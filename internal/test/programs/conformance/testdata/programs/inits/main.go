// Initialisers run once, with their side effects, and may start goroutines and wait for them.
package main

import (
	"fmt"
	"os"

	"corpus/internal/steps"
)

var (
	pid     = os.Getpid()
	serials = count()
	first   = <-serials
)

func count() <-chan int {
	fmt.Println("initialising")
	c := make(chan int)
	go func() {
		for i := 1; ; i++ {
			c <- i
		}
	}()
	return c
}

func init() {
	fmt.Println(os.Mkdir("only-once", 0o700), <-serials)
}

func main() {
	mainPid := os.Getpid()
	report := func() { fmt.Println(first, <-serials, pid == mainPid) }
	steps.InTurn(report, report, report)
}

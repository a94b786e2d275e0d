// Goexit runs deferred calls; the program outlives the main goroutine.
package main

import (
	"fmt"
	"os"
	"runtime"
	"time"

	"corpus/internal/steps"
)

func main() {
	steps.InTurn(func() {
		defer fmt.Println("deferred")
		runtime.Goexit()
	})

	gone := make(chan bool)
	defer close(gone)
	go func() {
		<-gone
		time.Sleep(10 * time.Millisecond)
		fmt.Println("after main")
		os.Exit(0)
	}()
	runtime.Goexit()
}

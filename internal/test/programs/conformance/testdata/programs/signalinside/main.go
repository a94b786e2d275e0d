// The goroutine that waits for a signal also subscribes to it, as in a graceful shutdown.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func await(progress chan<- any) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGTERM)
	progress <- "subscribed"
	progress <- <-c
}

func main() {
	progress := make(chan any)
	go await(progress)
	fmt.Println(<-progress)
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	fmt.Println(<-progress)
}

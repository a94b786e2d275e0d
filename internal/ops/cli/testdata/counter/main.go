// Counter counts its starts in a root. With the argument "hold" it then stays in a critical section.
package main

import (
	"fmt"
	"os"
	"sync"
	"time"
)

type counter struct {
	mu     sync.Mutex
	starts int
}

var state counter

func main() {
	go func() {}() // joins

	state.mu.Lock()
	if state.starts++; len(os.Args) > 1 && os.Args[1] == "hold" {
		fmt.Printf("holding %d\n", os.Getpid())
		time.Sleep(time.Hour)
	}
	fmt.Printf("start %d %q %q\n", state.starts, os.Args[1:], os.ExpandEnv("$DISTGEAR_TOKEN$DISTGEAR_STATE$DISTGEAR_RUN$DISTGEAR_DURABLE"))
	state.mu.Unlock()
	os.Exit(len(os.Args) - 1)
}

package main

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
)

// reread has 32 goroutines that each open, read and close a file of their own until the input ends. Each prints a
// line when it has begun.
func reread() {
	var stops atomic.Bool
	var running sync.WaitGroup
	for number := range 32 {
		name := fmt.Sprint("file", number)
		check(os.WriteFile(name, []byte(name), 0o600))
		running.Go(func() {
			for fmt.Println("reading"); !stops.Load(); {
				wantOwnName(name)
			}
		})
	}

	fmt.Scanln()
	stops.Store(true)
	running.Wait()
}

func wantOwnName(name string) {
	f, text := must(os.Open(name)), make([]byte, 16)
	if text = text[:must(f.Read(text))]; string(text) != name {
		panic(name + " holds " + string(text))
	}
	check(f.Close())
}

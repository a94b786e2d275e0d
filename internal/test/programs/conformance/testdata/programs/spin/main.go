// Goroutines spin without ever yielding, and one still does when main returns.
package main

import (
	"fmt"
	"sync/atomic"
)

func main() {
	var turn atomic.Int32
	note := ""
	go func() {
		for turn.Load() != 1 {
		}
		note += " and back"
		turn.Store(2)
		for {
		}
	}()

	note = "there"
	turn.Store(1)
	for turn.Load() != 2 {
	}
	fmt.Println(note)
}

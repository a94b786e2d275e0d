// Output appears in the order of synchronisation, println's on standard error too.
package main

import (
	"fmt"
	"os"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.Mutex
	n := 0
	steps.Together(4, func(int) {
		for range 25 {
			mu.Lock()
			n++
			fmt.Print(n, ";")
			mu.Unlock()
		}
	})
	fmt.Println()

	steps.InTurn(func() { println("first", 1) }, func() { fmt.Fprintln(os.Stderr, "second") }, func() { println("third") })
	println("fourth")
}

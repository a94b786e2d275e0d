// Keys of a map that are long, and differ only at their ends, stay apart as the map travels.
package main

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
)

func key(i int) string { return strings.Repeat("k", 4070+i/2*5) + fmt.Sprint(i%2) }

func main() {
	const keys = 40
	turn := make(chan map[string]int, 1)
	turn <- map[string]int{}

	// Each goroutine lets go of the map after its turn, so its process may get it again from the hub.
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			for range 3 {
				counts := <-turn
				for i := range keys {
					counts[key(i)] += i
				}
				delete(counts, key(keys-1))
				turn <- counts
				runtime.GC()
			}
		})
	}
	wg.Wait()

	counts := <-turn
	for i := range keys {
		fmt.Print(counts[key(i)], " ")
	}
	fmt.Println(len(counts))
}

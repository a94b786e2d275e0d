// Readers hold an RWMutex together, and never see half of a writer's change.
package main

import (
	"fmt"
	"runtime"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.RWMutex

	var inside sync.WaitGroup
	inside.Add(4)
	steps.Together(4, func(int) {
		mu.RLock()
		defer mu.RUnlock()
		inside.Done()
		inside.Wait()
	})

	var log []int
	length := 0
	steps.Together(5, func(id int) {
		for i := range 60 {
			if i%5 == id {
				mu.Lock()
				log = append(log, i)
				runtime.Gosched()
				length++
				mu.Unlock()
			}
			mu.RLocker().Lock()
			if len(log) != length {
				fmt.Println("torn:", len(log), length)
			}
			mu.RLocker().Unlock()
		}
	})
	fmt.Println(length)
}

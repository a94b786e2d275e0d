// Two goroutines take two locks in opposite orders: the program ends instead of hanging.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var locks [2]sync.Mutex

	var holding sync.WaitGroup
	holding.Add(2)
	steps.Together(2, func(me int) {
		locks[me].Lock()
		fmt.Println("holding one")
		holding.Done()
		holding.Wait()
		locks[1-me].Lock()
	})
}

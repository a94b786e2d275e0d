// A sync.Map is emptied by taking any one entry at a time. If a Range that stops early cost as much
// as a whole one, this would take quadratic time.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

const entries = 100_000

func main() {
	steps.InTurn(func() {
		var pending sync.Map
		for i := range entries {
			pending.Store(i, nil)
		}

		sum := 0
		for range entries {
			pending.Range(func(key, _ any) bool {
				sum += key.(int)
				pending.Delete(key)
				return false
			})
		}
		fmt.Println(sum)
	})
}

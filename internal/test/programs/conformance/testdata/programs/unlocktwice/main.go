// Unlocking a mutex that another goroutine has already unlocked is fatal.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.Mutex
	steps.InTurn(mu.Lock, mu.Unlock, func() { fmt.Println("unlocked") }, mu.Unlock)
}

// TryLock fails on a held lock and succeeds on a free one, whichever goroutine used it last.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.Mutex
	try := func() { fmt.Println("mutex", mu.TryLock()) }
	steps.InTurn(try, try, mu.Unlock, try, try)

	var rw sync.RWMutex
	read, write := func() { fmt.Println("read", rw.TryRLock()) }, func() { fmt.Println("write", rw.TryLock()) }
	steps.InTurn(read, read, write, rw.RUnlock, write, rw.RUnlock, write, write, read, rw.Unlock, read)
}

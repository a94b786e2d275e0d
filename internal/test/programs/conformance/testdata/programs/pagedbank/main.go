// Tellers move money between the accounts of a paged map, each with a lock of its own, while
// accounts are opened and evicted.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

type account struct {
	sync.Mutex
	balance int
	moves   []int
}

var (
	mu       sync.RWMutex
	accounts = map[string]*account{}
)

func book(number, amount int) {
	name := fmt.Sprint("account ", number%200)
	mu.RLock()
	a := accounts[name]
	mu.RUnlock()
	if a == nil {
		mu.Lock()
		if a = accounts[name]; a == nil {
			a = new(account)
			accounts[name] = a
		}
		mu.Unlock()
	}

	a.Lock()
	defer a.Unlock()
	a.balance, a.moves = a.balance+amount, append(a.moves, amount)
}

func main() {
	var wg sync.WaitGroup
	for teller := range 6 {
		wg.Go(func() {
			for i := range 150 {
				book(teller+7*i, i)
				book(teller*i, -i)
			}
		})
	}
	for range 10 {
		runtime.GC()
		time.Sleep(10 * time.Millisecond)
	}
	wg.Wait()

	squares, moves := 0, 0
	for _, a := range accounts {
		squares, moves = squares+a.balance*a.balance, moves+len(a.moves)
	}
	fmt.Println(len(accounts), squares, moves)
}

// Transfers with a lock in each account; the accounts lie side by side in one slice.
package main

import (
	"fmt"
	"math/rand"
	"slices"
	"sync"

	"corpus/internal/steps"
)

type account struct {
	sync.Mutex
	balance int
	counts  map[string]int
}

func main() {
	accounts := make([]account, 12)
	for i := range accounts {
		accounts[i].counts = map[string]int{}
	}

	steps.Together(4, func(id int) {
		random := rand.New(rand.NewSource(int64(id)))
		for amount := range 100 {
			pair := random.Perm(len(accounts))[:2]
			from, to := &accounts[slices.Min(pair)], &accounts[slices.Max(pair)]
			from.Lock()
			to.Lock()
			from.balance -= amount
			to.balance += amount
			from.counts["out"]++
			to.counts["in"]++
			from.Unlock()
			to.Unlock()
		}
	})

	for i := range accounts {
		fmt.Println(accounts[i].balance, accounts[i].counts)
	}
}

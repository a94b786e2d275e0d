// Transfers between the accounts of a map under one lock; pointers keep their identity.
package main

import (
	"fmt"
	"math/rand"
	"strconv"
	"sync"

	"corpus/internal/steps"
)

type account struct {
	name    string
	balance int
	payers  []string
	peer    *account
	notes   [600]byte
}

var (
	mu       sync.Mutex
	accounts = map[string]*account{}
)

func main() {
	for i := range 200 {
		accounts[strconv.Itoa(i)] = &account{name: strconv.Itoa(i), balance: 1000}
	}

	steps.Together(3, func(id int) {
		random := rand.New(rand.NewSource(int64(id)))
		var held *account
		for amount := range 200 {
			mu.Lock()
			if held != nil && held != accounts[held.name] {
				fmt.Println("two of", held.name)
			}
			from, to := accounts[strconv.Itoa(random.Intn(200))], accounts[strconv.Itoa(random.Intn(200))]
			from.balance -= amount
			to.balance += amount
			to.payers = append(to.payers, from.name)
			to.peer, held = from, to
			mu.Unlock()
		}
	})

	sum, transfers := 0, 0
	for _, a := range accounts {
		sum += a.balance
		transfers += len(a.payers)
	}
	fmt.Println(sum, transfers, accounts["7"].balance)
}

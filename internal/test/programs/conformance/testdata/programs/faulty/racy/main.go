// Two goroutines write one field, and nothing orders the writes.
package main

import (
	"fmt"
	"sync"
	"time"
)

type account struct{ balance int }

func deposit(a *account, ready, done *sync.WaitGroup) {
	ready.Done()
	ready.Wait()
	time.Sleep(100 * time.Millisecond)
	a.balance += 10 // racing write
	time.Sleep(500 * time.Millisecond)
	done.Done()
}

func withdraw(a *account, ready, done *sync.WaitGroup) {
	ready.Done()
	ready.Wait()
	time.Sleep(100 * time.Millisecond)
	a.balance -= 3 // racing write
	time.Sleep(500 * time.Millisecond)
	done.Done()
}

func main() {
	var ready, done sync.WaitGroup
	ready.Add(2)
	done.Add(2)

	a := new(account)
	go deposit(a, &ready, &done)
	go withdraw(a, &ready, &done)
	done.Wait()
	fmt.Println(a.balance)
}

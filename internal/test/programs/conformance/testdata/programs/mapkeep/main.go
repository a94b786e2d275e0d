// Values that leave a map stay alive while a variable or a channel refers to them.
package main

import (
	"fmt"
	"runtime"
	"strconv"
)

type Account struct {
	Name string
	Sum  int
	Last []int
	Pad  [500]byte
}

var (
	accounts = map[string]*Account{}
	best     *Account
)

func key(i int) string { return "account-" + strconv.Itoa(i) }

func main() {
	for i := range 600 {
		accounts[key(i)] = &Account{Name: key(i), Sum: i, Last: []int{i}}
	}
	best = accounts[key(5)]
	c := make(chan *Account, 2)
	c <- accounts[key(6)]
	done := make(chan bool)
	for i := range 600 { // gone from the map; best and the channel name two of them
		if i < 500 {
			delete(accounts, key(i))
		}
	}
	go func() {}()
	for round := range 5 {
		for i := 500; i < 600; i++ {
			accounts[key(i)].Last = make([]int, 10+round)
		}
		runtime.GC()
		go func() { done <- true }()
		<-done
	}
	for range 2 {
		go func() {
			fmt.Println("best", len(accounts), best.Sum, best.Last[0], best.Name)
			done <- true
		}()
		<-done
	}
	a := <-c
	fmt.Println("from the channel", a.Sum, a.Last[0], len(accounts))
}

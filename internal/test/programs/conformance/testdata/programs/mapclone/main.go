// A shared map is marshalled, cloned and cleared.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
)

type Account struct {
	Name string
	Next *Account `json:",omitempty"`
}

var accounts = map[string]*Account{}

func main() {
	for i := range 1000 {
		accounts[strconv.Itoa(i)] = &Account{Name: strconv.Itoa(i)}
	}
	accounts["7"].Next = accounts["8"]
	runtime.GC()

	done := make(chan bool)
	go func() { inspect(); close(done) }()
	<-done
	fmt.Println(len(accounts))
}

func inspect() {
	b, err := json.Marshal(accounts)
	fmt.Println(len(b), err)
	fmt.Println(len(slices.Sorted(maps.Keys(accounts))))
	c := maps.Clone(accounts)
	fmt.Println(c["7"] == accounts["7"], c["7"].Next == accounts["8"])
	clear(accounts)
	fmt.Println(len(accounts), len(c), c["9"].Name)
}

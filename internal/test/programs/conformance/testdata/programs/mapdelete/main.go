// Entries that are deleted from a shared map are gone for every goroutine.
package main

import (
	"fmt"
	"strconv"
)

var m = map[string]int{}

func key(i int) string { return "key-" + strconv.Itoa(i) }

func main() {
	done := make(chan bool)
	for i := range 100 {
		m[key(i)] = i
	}
	go func() { done <- true }()
	<-done
	for i := range 90 {
		delete(m, key(i))
	}
	for range 2 {
		go func() { fmt.Println("entries", len(m)); done <- true }()
		<-done
	}
}

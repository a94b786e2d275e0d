// An actor owns a map and runs the closures that it is sent, which write their senders' variables.
package main

import (
	"fmt"
	"strconv"

	"corpus/internal/steps"
)

type store chan func(map[string]int)

func (s store) serve() {
	state := map[string]int{}
	for f := range s {
		f(state)
	}
}

func (s store) add(key string, n int) (sum int) {
	done := make(chan bool)
	s <- func(state map[string]int) {
		state[key] += n
		sum = state[key]
		close(done)
	}
	<-done
	return sum
}

func main() {
	s := make(store)
	go s.serve()
	steps.Together(4, func(id int) {
		for range 30 {
			s.add(strconv.Itoa(id%2), id)
		}
	})
	fmt.Println(s.add("0", 0), s.add("1", 0))
}

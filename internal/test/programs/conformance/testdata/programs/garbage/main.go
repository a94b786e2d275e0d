// Shared cycles become garbage, or survive in one goroutine alone and are published again.
package main

import (
	"fmt"
	"runtime"
	"strconv"
	"sync"

	"corpus/internal/steps"
)

type node struct {
	name  string
	other *node
	tags  map[string]int
	data  []int
}

func newPair(id int) *node {
	n := &node{name: strconv.Itoa(id), tags: map[string]int{"id": id}, data: []int{99: id}}
	n.other = &node{n.name, n, n.tags, n.data}
	return n
}

func check(n *node) {
	if n != nil && (n.other.other != n || n.name != strconv.Itoa(n.data[99]) || n.other.tags["id"] != n.data[99]) {
		fmt.Println("damaged:", n)
	}
}

func main() {
	var mu sync.Mutex

	var slots [30]*node
	steps.Together(3, func(id int) {
		var kept *node
		for i := range 200 {
			mu.Lock()
			slots[(i*7+id)%30] = newPair(i)
			slots[i%30], kept = kept, slots[i%30]
			mu.Unlock()

			if i%50 == 0 {
				runtime.GC()
			}
			check(kept)
		}
	})

	ping, pong := make(chan *node), make(chan *node, 3)
	go func() {
		var kept *node
		for n := range ping {
			pong <- kept
			kept = n
		}
	}()
	for i := range 100 {
		ping <- newPair(i)
		if i%25 == 0 {
			runtime.GC()
		}
		slots[i%30] = <-pong
		check(slots[i%30])
	}
	fmt.Println(slots[0].name, slots[29].name)
}

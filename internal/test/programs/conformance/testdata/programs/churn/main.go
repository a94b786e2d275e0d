// Workers hand graphs to each other in every way there is, keep some and drop the rest, while
// shared objects are collected. A node that was freed too early loses its identity or a change.
package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

const workers = 6

type node struct {
	id    int
	name  string
	boxed any        // an array of a derived type, which holds the node itself
	inbox chan *node // holds what nothing else may reach

	mu     sync.Mutex
	next   *node
	visits int
	tally  map[*node]int // of the node itself: equal to visits
	count  *atomic.Int64 // equal to visits
}

type shelf struct {
	sync.RWMutex
	nodes map[int]*node
}

var (
	shelves [3]shelf
	slots   [3]atomic.Pointer[node]
	index   sync.Map
	queue   = make(chan *node, 3)
	meeting = make(chan *node)
)

func nameOf(id int) string { return strings.Repeat(strconv.Itoa(id), 1+id%3*400) }

func newNode(id int) *node {
	n := &node{id: id, name: nameOf(id), inbox: make(chan *node, 1), tally: map[*node]int{}, count: new(atomic.Int64)}
	box := reflect.New(reflect.ArrayOf(2+id%5, reflect.TypeOf(n))).Elem()
	box.Index(1).Set(reflect.ValueOf(n))
	n.boxed = box.Interface()
	return n
}

// visit checks the node and exchanges its successor.
func (n *node) visit(next *node) *node {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.visits++
	n.tally[n]++
	if n.tally[n] != n.visits || n.count.Add(1) != int64(n.visits) ||
		n.name != nameOf(n.id) || reflect.ValueOf(n.boxed).Index(1).Interface() != n {
		panic(fmt.Sprint("node ", n.id, " is damaged"))
	}
	n.next, next = next, n.next
	return next
}

// trade gives a node away and returns another, or nil.
func trade(r *rand.Rand, n, kept *node) (got *node) {
	switch r.IntN(7) {
	case 0:
		s, key := &shelves[r.IntN(len(shelves))], r.IntN(2)
		s.Lock()
		got, s.nodes[key] = s.nodes[key], n
		s.Unlock()
	case 1:
		got = slots[r.IntN(len(slots))].Swap(n)
	case 2:
		old, _ := index.Swap(r.IntN(3), n)
		got, _ = old.(*node)
	case 3:
		select {
		case queue <- n:
		case got = <-queue:
		}
	case 4:
		select {
		case kept.inbox <- n:
		case got = <-kept.inbox:
		}
	case 5:
		reply := make(chan *node)
		go func() { reply <- kept.visit(n) }()
		got = <-reply
	case 6:
		go func() { meeting <- n }()
		got = <-meeting
	}
	return got
}

func work(worker, steps int) {
	r := rand.New(rand.NewPCG(uint64(worker), 1))
	kept := [...]*node{newNode(0), newNode(1), newNode(2)}
	for step := range steps {
		i, j := r.IntN(len(kept)), r.IntN(len(kept))
		got := trade(r, kept[i], kept[j])
		if got == nil || r.IntN(3) == 0 {
			got = newNode(step*workers + worker)
		}
		kept[i] = got
		if old := got.visit(kept[j]); old != nil {
			old.visit(nil)
		}
		if r.IntN(20) == 0 {
			runtime.GC()
		}
	}
}

func main() {
	steps := 30
	if len(os.Args) > 1 {
		steps, _ = strconv.Atoi(os.Args[1])
	}
	for i := range shelves {
		shelves[i].nodes = map[int]*node{}
	}

	done := make(chan int)
	for worker := range workers {
		go func() {
			work(worker, steps)
			done <- steps
		}()
	}
	total := 0
	for range workers {
		total += <-done
	}
	fmt.Println(total, "trades, and no node is damaged")
}

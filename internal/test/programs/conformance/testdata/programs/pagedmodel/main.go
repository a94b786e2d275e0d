// Random operations on two paged maps whose values point to each other, beside a model without
// pointers. Each turn is a goroutine, so the processes take turns. Arguments: a seed and the turns.
package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
)

type node struct {
	id, count int
	next      *node
	other     any
	counter   *int // the count of some node
	friends   map[*node]int
	log       []int
}

type model struct{ count, next, other, counter, friend, logged int }

const keys = 150

var (
	first, second = map[int]*node{}, map[int]*node{}
	held          [2]*node

	models  = []model{{}}
	entries [2][keys]int
	random  *rand.Rand
)

func must(right bool, what string) {
	if !right {
		panic(what)
	}
}

func idOf(n *node) int {
	if n == nil {
		return 0
	}
	return n.id
}

func check(n *node) {
	m := models[n.id]
	other, _ := n.other.(*node)
	must(n.id != 0 && n.count == m.count, "count")
	must(idOf(n.next) == m.next && idOf(other) == m.other, "links")
	must(m.counter == 0 || *n.counter == models[m.counter].count, "a pointer into a node")
	must(len(n.log) == m.logged && (m.logged == 0 || n.log[m.logged-1] == n.id), "log")
	must(len(n.friends) == min(m.friend, 1), "friends")
	for friend := range n.friends {
		must(n.friends[friend] == m.friend && friend.id == m.friend, "friend")
	}
}

func anyEntry() (m map[int]*node, ids *[keys]int, key int) {
	if key = random.IntN(keys); random.IntN(2) == 0 {
		return first, &entries[0], key
	}
	return second, &entries[1], key
}

func anyNode() *node {
	m, ids, key := anyEntry()
	n, found := m[key]
	must(idOf(n) == ids[key] && found == (n != nil), "lookup")
	if n == nil {
		n = &node{id: len(models)}
		models = append(models, model{})
		m[key], ids[key] = n, n.id
	}
	for n.next != nil && random.IntN(2) == 0 {
		n = n.next
	}
	check(n)
	return n
}

func step() {
	a, b := anyNode(), anyNode()
	must((a == b) == (a.id == b.id), "identity")
	m, ids, key := anyEntry()

	switch model := &models[a.id]; random.IntN(12) {
	case 0, 1:
		a.next, model.next = b, b.id
	case 2:
		a.other, model.other = b, b.id
	case 3:
		a.counter, model.counter = &b.count, b.id
	case 4:
		a.friends, model.friend = map[*node]int{b: b.id}, b.id
	case 5:
		a.log = append(a.log, a.id)
		model.logged++
	case 6:
		m[key], ids[key] = a, a.id
	case 7, 8:
		delete(m, key)
		ids[key] = 0
	case 9:
		if old := held[key%2]; old != nil {
			check(old)
		}
		held[key%2] = a
	default:
		a.count++
		model.count++
	}
}

func turn() {
	for range 30 {
		step()
	}
	m, ids, key := anyEntry()
	if key%40 == 0 {
		clear(m)
		clear(ids[:])
	}
	if key%4 == 0 {
		var seen [keys]int
		count := 0
		for key, n := range m {
			check(n)
			seen[key] += n.id
			count++
		}
		must(seen == *ids && count == len(m), "range")
	}
}

func main() {
	seed, turns := 1, 24
	if len(os.Args) == 3 {
		seed, _ = strconv.Atoi(os.Args[1])
		turns, _ = strconv.Atoi(os.Args[2])
	}
	random = rand.New(rand.NewPCG(uint64(seed), 0))

	fmt.Println("seed", seed)
	done := make(chan bool)
	for range turns {
		go func() {
			turn()
			done <- true
		}()
		runtime.GC()
		<-done
		fmt.Print(".") // a slow run must not count as hung
	}
	fmt.Println()
	fmt.Println(len(first), len(second), len(models))
}

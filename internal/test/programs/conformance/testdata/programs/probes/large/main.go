// Keeps far more in maps than its processes have room for, in the way that its first argument names.
// The second is the megabytes. It prints dots as it goes, and then the greatest memory that one of its
// processes has had, in MiB.
package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
)

const size = 4000

type item struct {
	id   int
	data []byte
	next *item
}

// showProgress keeps a slow run from counting as hung.
func showProgress(id int) {
	if id%1000 == 0 {
		fmt.Print(".")
	}
}

func newItem(id int) *item {
	showProgress(id)
	return &item{id: id, data: bytes.Repeat([]byte{byte(id)}, size)}
}

func check(it *item, id int) {
	showProgress(id)
	if it.id != id || bytes.Count(it.data, []byte{byte(id)}) != size {
		panic(id)
	}
}

var (
	mu   sync.Mutex
	peak int
)

func notePeak() {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kilobytes int
	fmt.Sscan(rest, &kilobytes)
	mu.Lock()
	defer mu.Unlock()
	peak = max(peak, kilobytes>>10)
}

func flat(count int) {
	m := make(map[string]*item, count)
	for id := range count {
		m[strconv.Itoa(id)] = newItem(id)
	}
	for key, it := range m {
		id, _ := strconv.Atoi(key)
		check(it, id)
		count--
	}
	if count != 0 {
		panic(count)
	}
}

// list follows pointers through all entries.
func list(count int) {
	m := map[int]*item{0: newItem(0)}
	for id := 1; id < count; id++ {
		m[id] = newItem(id)
		m[id-1].next = m[id]
	}
	id := 0
	for it := m[0]; it != nil; it = it.next {
		check(it, id)
		id++
	}
	if id != count {
		panic(id)
	}
}

// churn keeps 24 MB of cycles, and replaces them again and again.
func churn(count int) {
	const kept = 6000
	m := map[int]*item{}
	for id := 0; id < count; id += 2 {
		a, b := newItem(id), newItem(id+1)
		a.next, b.next, m[id], m[id+1] = b, a, a, b
		delete(m, id-kept)
		delete(m, id+1-kept)
	}
	for id, it := range m {
		check(it.next, id^1)
	}
}

// steady gives a map all its keys while memory is plentiful, and its values later.
func steady(count int) {
	count -= count % 16 // avoids the lengths at which every change considers paging
	m := map[int]*item{}
	for id := range count {
		m[id] = nil
	}
	for id := range m {
		m[id] = newItem(id)
	}
	for id, it := range m {
		check(it, id)
	}
}

// dropped forgets whole maps of 24 MB.
func dropped(count int) {
	for range count / 6000 {
		flat(6000)
	}
}

// owned does so with maps that their values point back to. Only an evicted value leads to the first.
func owned(count int) {
	type belonging struct {
		*item
		owner map[int]*belonging
	}
	fill := func() map[int]*belonging {
		m := map[int]*belonging{}
		for id := range 6000 {
			m[id] = &belonging{newItem(id), m}
		}
		return m
	}

	outer := fill()
	outer[0] = fill()[7]
	for range count / 6000 {
		fill()
	}
	check(outer[0].owner[9].item, 9)
}

// sessions deletes evicted values that have large channels.
func sessions(count int) {
	type session struct {
		*item
		queue chan [size]byte
	}
	m := map[int]*session{}
	for id := range count {
		m[id] = &session{newItem(id), make(chan [size]byte, 1)}
		m[id].queue <- [size]byte{1}
		delete(m, id-2500)
	}
}

// members has larger values, because each takes round trips.
func members(count int) {
	count /= 3
	m := map[int]*[3]*item{}
	inParallel(count, func(id int) {
		mu.Lock()
		defer mu.Unlock()
		m[id] = &[3]*item{newItem(id), newItem(id), newItem(id)}
	})
	inParallel(count, func(id int) { check(m[count-1-id][id%3], count-1-id) })
}

func inParallel(count int, do func(id int)) {
	const workers = 4
	var wg sync.WaitGroup
	for first := range workers {
		wg.Go(func() {
			for id := first; id < count; id += workers {
				do(id)
			}
			notePeak()
		})
	}
	wg.Wait()
}

func main() {
	megabytes, _ := strconv.Atoi(os.Args[2])
	ways := map[string]func(int){
		"flat": flat, "list": list, "churn": churn, "steady": steady,
		"dropped": dropped, "owned": owned, "sessions": sessions, "members": members,
	}
	ways[os.Args[1]](megabytes * 1e6 / size)
	notePeak()
	fmt.Println(peak)
}

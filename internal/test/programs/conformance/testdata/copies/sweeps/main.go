// Sweeps is a server with many small locks. bench/sweeps measures it too. Its commands are:
//
//	fill CONTAINER N     puts N sessions into a map, sync.Map, slice, list or array of shards
//	sweep WAY            visits all sessions, and answers with their number and the sum of their counts
//	touch FIRST N        counts a request in each of N sessions of the map or slice
//	chain N              takes two locks and then that of session N, one after the other
//	short                takes only the first of these
//	hold ID, read ID     keep the mutex or a read lock of a session, until free or unread
package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

type session struct {
	mu    sync.Mutex
	count int

	rw     sync.RWMutex
	writes int

	used atomic.Int64
	next *session
}

var state struct {
	mu     sync.RWMutex
	byID   map[int]*session
	synced sync.Map
	slice  []*session
	list   *session
	shards *[1024]session

	first  sync.RWMutex
	second sync.Mutex
}

func fill(container string, n int) {
	state.mu.Lock()
	defer state.mu.Unlock()
	if container == "shards" {
		state.shards = new([1024]session)
	}

	for id := range n {
		switch s := new(session); container {
		case "map":
			state.byID[id] = s
		case "sync.Map":
			state.synced.Store(id, s)
		case "slice":
			state.slice = append(state.slice, s)
		case "list":
			s.next, state.list = state.list, s
		}
	}
}

// each needs the store's lock.
func each(yield func(int, *session) bool) {
	for id, s := range state.byID {
		yield(id, s)
	}
	state.synced.Range(func(id, s any) bool { return yield(id.(int), s.(*session)) })
	for id, s := range state.slice {
		yield(id, s)
	}
	for s := state.list; s != nil; s = s.next {
		yield(0, s)
	}
	for id := 0; state.shards != nil && id < len(state.shards); id++ {
		yield(id, &state.shards[id])
	}
}

func (s *session) visit(way string) int {
	switch way {
	case "read":
		s.rw.RLock()
		defer s.rw.RUnlock()
		return s.writes
	case "write":
		s.rw.Lock()
		defer s.rw.Unlock()
		s.writes++
		return s.writes
	case "load":
		return int(s.used.Load())
	case "swap":
		return int(s.used.Swap(s.used.Load() + 1))
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if way == "count" {
		s.count++
	}
	return s.count
}

func sweep(way string) string {
	var later []*session
	visited, sum := 0, 0

	state.mu.Lock()
	for id, s := range each {
		if visited++; way == "outside" {
			later = append(later, s)
			continue
		}
		if sum += s.visit(way); way == "delete" && visited%10 == 0 {
			delete(state.byID, id)
		}
	}
	state.mu.Unlock()

	for _, s := range later {
		sum += s.visit(way)
	}
	return fmt.Sprint(visited, sum)
}

func find(id int) *session {
	state.mu.RLock()
	defer state.mu.RUnlock()
	if state.slice != nil {
		return state.slice[id]
	}
	return state.byID[id]
}

func perform(words []string) string {
	number := func(i int) int {
		n, _ := strconv.Atoi(words[i])
		return n
	}

	switch words[0] {
	case "fill":
		fill(words[1], number(2))
	case "sweep":
		return sweep(words[1])
	case "touch":
		for i := range number(2) {
			find(number(1) + i).visit("count")
		}
	case "chain":
		state.first.RLock()
		state.first.RUnlock()
		state.first.Lock()
		state.second.Lock()
		state.second.Unlock()
		state.first.Unlock()
		return fmt.Sprint(find(number(1)).visit("count"))
	case "short":
		state.first.Lock()
		state.first.Unlock()
	case "hold":
		find(number(1)).mu.Lock()
	case "free":
		find(number(1)).mu.Unlock()
	case "read":
		find(number(1)).rw.RLock()
	case "unread":
		find(number(1)).rw.RUnlock()
	case "write":
		for i := range number(2) {
			find(number(1) + i).visit("write")
		}
	}
	return "ok"
}

func main() {
	state.byID = map[int]*session{}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		fmt.Println(listener.Addr())
	}

	for err == nil {
		var conn net.Conn
		if conn, err = listener.Accept(); err == nil {
			go serve(conn)
		}
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func serve(conn net.Conn) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		fmt.Fprintln(conn, perform(strings.Fields(lines.Text())))
	}
}

// A server that keeps its locks in all ways that the list of long-held locks must explain. A request is a function and the
// key of a lock. The test finds the lines by their comments.
package main

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
)

type entry struct{ mu sync.RWMutex }

type store struct {
	mu      sync.Mutex
	entries map[string]*entry
}

func main() {
	s := &store{entries: map[string]*entry{}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Println(listener.Addr())

	for {
		conn, err := listener.Accept()
		if err != nil {
			panic(err)
		}
		go s.serve(conn)
	}
}

func (s *store) find(key string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[key] == nil {
		s.entries[key] = new(entry)
	}
	return s.entries[key]
}

func (s *store) serve(conn net.Conn) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		verb, key, _ := strings.Cut(lines.Text(), " ")
		switch e := s.find(key); verb {
		case "panic":
			e.panicUnderLock()
		case "abandon":
			go e.panicUnderLock()
		case "flood":
			e.flood(conn)
		case "write":
			go e.write()
		case "read":
			go e.read()
		case "lock":
			e.mu.Lock() // lock
		case "unlock":
			e.mu.Unlock()
		case "pass":
			e.passOn()
		case "allocations":
			fmt.Fprint(conn, testing.AllocsPerRun(100, e.read), " ")
		}
		fmt.Fprintln(conn, "ok")
	}
}

func (e *entry) panicUnderLock() {
	defer func() { _ = recover() }()
	e.mu.Lock() // panic
	panic("no such note")
}

// flood answers a client that does not read.
func (e *entry) flood(conn net.Conn) {
	e.mu.RLock() // flood
	defer e.mu.RUnlock()
	fmt.Fprintln(conn, "ok")
	for block, err := make([]byte, 1<<20), error(nil); err == nil; {
		_, err = conn.Write(block) // flooding
	}
}

func (e *entry) write() {
	e.mu.Lock() // write
	e.mu.Unlock()
}

func (e *entry) read() {
	e.mu.RLock() // read
	e.mu.RUnlock()
}

// passOn has other goroutines unlock, which leaves the caller stale notes.
func (e *entry) passOn() {
	var done sync.WaitGroup
	e.mu.Lock()
	done.Go(e.mu.Unlock)
	done.Wait()

	e.mu.RLock()
	done.Go(func() {
		e.mu.RLock()
		e.mu.RUnlock()
		e.mu.RUnlock()
	})
	done.Wait()
}

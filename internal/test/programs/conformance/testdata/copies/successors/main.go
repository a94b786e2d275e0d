// This server has builds whose inherited statements differ. Each has settings of its own, since a function is renamed.
package main

import (
	"bufio"
	"fmt"
	"log"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

type server struct {
	mu      sync.Mutex
	present map[string]bool
	timers  map[string]*time.Timer
	hooks   []func() string
}

func main() {
	srv := &server{present: map[string]bool{}, timers: map[string]*time.Timer{}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())

	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				command, name, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, srv.handle(command, name, conn))
			}
		}()
	}
}

func (s *server) handle(command, name string, conn net.Conn) string {
	switch command {
	case "hook":
		s.hook(name, conn)
	case "sit":
		sit[int](s, name, &guest{s, name}, conn)
	case "visit", "watch", "issue":
		s.begin(command, name, conn)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if command == "hurry" {
		s.timers[name].Reset(0)
		return "ok"
	}

	words := slices.Sorted(maps.Keys(s.present))
	if command == "call" {
		words = nil
		for _, hook := range s.hooks {
			words = append(words, hook())
		}
	}
	return strings.Join(words, " ")
}

// hook has literals with one signature, whose stored names depend on their texts: one before a marked statement, one
// that has such a statement, and two equal ones that an heir runs in a copy.
func (s *server) hook(name string, conn net.Conn) {
	s.addHook(func() string { return name + "1" })
	s.addHook(func() string {
		defer ignore(name)
		return name + "2"
	})
	wait(conn)
	s.addHook(func() string { return name + "3" })
	s.addHook(func() string { return name + "3" })
}

func ignore(string) {}

func (s *server) addHook(hook func() string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hooks = append(s.hooks, hook)
}

// wait answers, and returns at the client's next byte.
func wait(conn net.Conn) {
	fmt.Fprintln(conn, "waiting")
	_, _ = conn.Read(make([]byte, 1))
}

func (s *server) enter(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.present[name] = true
}

func (s *server) leave(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.present, name)
}

func (s *server) keep(name string, timer *time.Timer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timers[name] = timer
}

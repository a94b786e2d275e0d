// This server keeps sessions for the command statefiles. Its first line is its address. It answers each line, which is the key
// of a session, with the number of that session's visits.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"time"
)

type session struct {
	visits int
	seen   time.Time
	data   []byte
}

type store struct {
	mu       sync.Mutex
	sessions map[string]*session
}

func main() {
	s := &store{sessions: map[string]*session{}}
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
		go s.serve(conn)
	}
}

func (s *store) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		fmt.Fprintln(conn, s.visit(lines.Text()))
	}
}

func (s *store) visit(key string) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	found := s.sessions[key]
	if found == nil {
		found = &session{data: []byte(strings.Repeat("x", 1024))}
		s.sessions[key] = found
	}
	found.visits++
	found.seen = time.Now()
	return found.visits
}

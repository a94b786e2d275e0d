// This server keeps sessions for the command largestate. Its first line is its address. Each request is a line with a verb, the
// number of a first session, a count, and the bytes of a session. The answer is the number of sessions that the store has.
package main

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"log"
	"net"
	"sync"
	"time"
)

type session struct {
	mu     sync.Mutex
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
	for requests := bufio.NewReader(conn); ; {
		var verb string
		var first, count, size int
		if _, err := fmt.Fscanln(requests, &verb, &first, &count, &size); err != nil {
			return
		}
		fmt.Fprintln(conn, s.apply(verb, first, count, size))
	}
}

func (s *store) apply(verb string, first, count, size int) (length int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for i := first; i < first+count; i++ {
		switch key := fmt.Sprintf("%026x", uint64(i)*0x9e3779b97f4a7c15); verb {
		case "add":
			data := make([]byte, size)
			_, _ = rand.Read(data)
			s.sessions[key] = &session{seen: time.Now(), data: data}
		case "visit":
			s.sessions[key].visit(size)
		case "delete":
			delete(s.sessions, key)
		}
	}
	return len(s.sessions)
}

func (s *session) visit(size int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.data) != size {
		log.Fatalf("a session has %d bytes, and not %d", len(s.data), size)
	}
	s.visits++
	s.seen = time.Now()
}

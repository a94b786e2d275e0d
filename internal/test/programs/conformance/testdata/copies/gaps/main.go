// This server has two builds: without a tag, and with the tag second, whose stored types have more fields. It answers
// one command on each line.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
)

type server struct {
	mu      sync.Mutex
	tenants map[string]*tenant
	rows    []row
	queue   chan row
	members any // a map[string]member, once there is one
	store   fmt.Stringer
	session *session // it is made at its first use
}

func (*store) String() string { return "store" }

func main() {
	srv := &server{tenants: map[string]*tenant{}, queue: make(chan row, 4), store: newStore()}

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
			// A client may keep a map from one command to the next.
			var held map[string]int
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				command, name, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, srv.serve(command, name, &held))
			}
		}()
	}
}

func (s *server) serve(command, name string, held *map[string]int) (answer any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		if cause := recover(); cause != nil {
			answer = cause
		}
	}()

	n, _ := strconv.Atoi(name)
	switch command {
	case "visit":
		if s.tenants[name] == nil {
			s.tenants[name] = newTenant()
		}
		s.tenants[name].visits++
		return s.tenants[name].visits
	case "tenants":
		for i := range n {
			s.tenants[strconv.Itoa(i)] = newTenant()
		}
	case "members":
		members := map[string]member{}
		for i := range n {
			members[strconv.Itoa(i)] = member{age: i}
		}
		s.members = members
	case "append":
		s.rows = append(s.rows, row{id: n})
	case "renumber":
		s.rows[n].id++
	case "send":
		s.queue <- row{id: n}
	case "login":
		s.session = new(session)
	case "collect":
		runtime.GC()
	default:
		return s.serveMaps(command, name, held)
	}
	return "ok"
}

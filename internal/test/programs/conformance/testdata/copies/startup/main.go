// This server overrides the defaults, and joins at the command "join". Its argument is its name.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
	"unique"
)

type server struct {
	mu             sync.Mutex
	name, greeting string
	queue          chan string
	things         []any
}

func newServer(name string) *server {
	return &server{name: name, greeting: "hello from " + name, queue: make(chan string, 1)}
}

func ready() {}

func main() {
	srv := newServer(os.Args[1])
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())

	conn, err := listener.Accept()
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if lines.Text() == "join" {
			ready()
		}
		fmt.Fprintln(conn, srv.serve(lines.Text(), conn))
	}
}

func (s *server) serve(command string, conn net.Conn) any {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch command {
	case "greet":
		return s.name + ": " + s.greeting
	case "put":
		s.queue <- s.name
	case "take":
		return <-s.queue
	case "keep":
		s.things = []any{conn, time.AfterFunc(time.Hour, func() {})}
	case "use":
		_, err := s.things[0].(net.Conn).Write(nil)
		return fmt.Sprint(err == nil, s.things[1].(*time.Timer).Stop())
	case "zone":
		s.things = []any{netip.MustParseAddr("fe80::1%eth0")}
	case "show":
		return s.things[0]
	case "poll": // it is enough that this is linked
		_, err := syscall.EpollWait(-1, nil, 0)
		return err
	case "handle":
		s.things = []any{unique.Make(s.name)}
	case "twice":
		newServer("second")
	}
	return "ok"
}

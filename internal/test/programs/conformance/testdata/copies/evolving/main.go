// This server has three builds. The one with the tag second differs from the first only in harmless ways, and is the
// next major version of the module. The one with the tag third has renumbered constants, and is another module.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"sync/atomic"
)

type server struct {
	mu      sync.Mutex
	numbers []*numbers
	user    *user
	kept    map[string]*kept
	shift   atomic.Pointer[shift]
}

func main() {
	srv := &server{kept: map[string]*kept{}}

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
				command, argument, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, srv.serve(command, argument))
			}
		}()
	}
}

func (s *server) serve(command, argument string) (answer any) {
	defer func() {
		if cause := recover(); cause != nil {
			answer = cause
		}
	}()
	if command == "add" {
		s.numbers[0].hits.Add(-1)
		return "ok"
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch command {
	case "make":
		s.numbers = []*numbers{newNumbers()}
	case "number":
		name, value, _ := strings.Cut(argument, " ")
		return s.numbers[0].access(name, value)
	case "enrol":
		s.user = &user{member, owing, draft, defaultTimeout}
		late := night
		s.shift.Store(&late)
	case "user":
		return s.user.describe()
	case "keep":
		s.kept[argument] = newKept(argument)
	case "use":
		return s.kept[argument].use(argument)
	}
	return "ok"
}

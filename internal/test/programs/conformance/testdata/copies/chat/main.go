// Chat has rooms, names and expiring codes, and was written for one process. With the tag owned, each room is a
// goroutine; without it, rooms have locks. The tag second makes the next release. all.yaml and one.yaml have what
// `distgear init` writes for the two kinds of rooms.
//
// Only probes.go knows of copies. Each name and code ends in the ID of the process that has registered it, so that
// a test can tell a ghost.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

type server struct {
	roomsMu sync.Mutex
	rooms   map[string]*room

	namesMu sync.Mutex
	names   map[string]*profile

	presenceMu sync.Mutex
	online     int             // the number of names
	watchers   map[string]bool // clients that are in no room
	watching   int             // the number of watchers

	codesMu sync.Mutex
	codes   map[string]*code
	strays  []string // codes that have expired when they were settled already
}

func main() {
	s := &server{rooms: map[string]*room{}, names: map[string]*profile{}, watchers: map[string]bool{}, codes: map[string]*code{}}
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

func (s *server) serve(conn net.Conn) {
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		words := append(strings.Fields(lines.Text()), "", "", "")
		name := fmt.Sprint(words[1], "@", os.Getpid())
		milliseconds, _ := strconv.Atoi(words[2])
		life := time.Duration(milliseconds) * time.Millisecond

		switch words[0] {
		case "enter":
			s.chat(conn, lines, name, s.openRoom(words[2]))
			return
		case "watch":
			s.watch(conn, lines, name)
			return
		case "visit":
			s.visit(name, life)
			fmt.Fprintln(conn, name)
		case "issue":
			s.issue(name, life)
			fmt.Fprintln(conn, name)
		case "invite":
			s.invite(name, life)
			fmt.Fprintln(conn, name)
		case "revoke":
			fmt.Fprintln(conn, s.revoke(words[1]))
		case "renew":
			fmt.Fprintln(conn, s.renew(words[1], life))
		case "settle":
			fmt.Fprintln(conn, s.settle())
		case "census":
			fmt.Fprintln(conn, s.takeCensus())
		case "pid":
			fmt.Fprintln(conn, os.Getpid())
		}
	}
}

func (s *server) openRoom(title string) *room {
	s.roomsMu.Lock()
	defer s.roomsMu.Unlock()
	if s.rooms[title] == nil {
		s.rooms[title] = newRoom()
	}
	return s.rooms[title]
}

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// springTrap kills this process if it inherits a name that begins with the point, and no other has come here before.
// The trap is a file in the folder that the first argument names. Its new name says which process has come.
func springTrap(point, name string) {
	if !strings.HasPrefix(name, point) {
		return
	}
	id, owner, _ := strings.Cut(name, "@")
	trap, self := filepath.Join(os.Args[1], id), fmt.Sprint(os.Getpid())
	if os.Rename(trap, trap+"@"+self) != nil || owner == self {
		return
	}

	// A commit that wrongly has half of the closure gets time to leave. A sleep would allow such a commit.
	for began := time.Now(); time.Since(began) < 2*time.Millisecond; {
	}
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
}

type census struct {
	Names, Members, Watchers, Overdue, Strays []string
	Online, Watching, Rooms, Goroutines       int
}

func (s *server) takeCensus() string {
	var c census
	var rooms []*room
	s.roomsMu.Lock()
	for _, r := range s.rooms {
		rooms = append(rooms, r)
	}
	s.roomsMu.Unlock()
	for _, r := range rooms {
		c.Members = append(c.Members, r.list()...)
	}

	s.namesMu.Lock()
	for name := range s.names {
		c.Names = append(c.Names, name)
	}
	s.namesMu.Unlock()

	s.presenceMu.Lock()
	for name := range s.watchers {
		c.Watchers = append(c.Watchers, name)
	}
	c.Online, c.Watching = s.online, s.watching
	s.presenceMu.Unlock()

	s.codesMu.Lock()
	for id, code := range s.codes {
		if code.expiries < code.due && time.Now().After(code.deadline) {
			c.Overdue = append(c.Overdue, id)
		}
	}
	c.Strays = append(c.Strays, s.strays...)
	s.codesMu.Unlock()

	stacks := make([]byte, 1<<19)
	c.Rooms, c.Goroutines = len(rooms), strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "main.(*room).run(")
	text, _ := json.Marshal(c)
	return string(text)
}

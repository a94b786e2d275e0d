package main

import (
	"bufio"
	"fmt"
	"net"
	"time"
)

type profile struct {
	release
	status string // empty while the user is in no room
}

// chat answers each line with the new messages, and with whether the user is still registered everywhere.
func (s *server) chat(conn net.Conn, lines *bufio.Scanner, name string, r *room) {
	s.signIn(name)
	defer s.signOut(name)

	s.setStatus(name, "chatting")
	defer s.setStatus(name, "")

	m := newMember(name)
	r.enter(m)
	defer r.leave(m)

	fmt.Fprintln(conn, name)
	for lines.Scan() {
		isMember := r.say(m, lines.Text())
		for _, text := range r.collect(m) {
			fmt.Fprintln(conn, "heard", text)
		}
		fmt.Fprintln(conn, isMember && s.isSignedIn(name))
	}
}

// visit is a request that registers, defers and sets a timer.
func (s *server) visit(name string, life time.Duration) {
	s.signIn(name)
	defer s.signOut(name)
	s.issue(name, life)
}

func (s *server) signIn(name string) {
	s.namesMu.Lock()
	s.names[name] = &profile{}
	s.namesMu.Unlock()

	s.presenceMu.Lock()
	s.online++
	s.presenceMu.Unlock()
}

// signOut has two critical sections. A name that still has a status stays, so a wrong order of the deferred calls
// leaves a ghost.
func (s *server) signOut(name string) {
	springTrap("before", name)
	s.namesMu.Lock()
	if p := s.names[name]; p != nil && p.status == "" {
		delete(s.names, name)
	}
	s.namesMu.Unlock()

	springTrap("between", name)
	s.presenceMu.Lock()
	s.online--
	s.presenceMu.Unlock()
}

func (s *server) setStatus(name, status string) {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	s.names[name].status = status
}

func (s *server) isSignedIn(name string) bool {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	return s.names[name] != nil
}

// watch removes its client without a defer.
func (s *server) watch(conn net.Conn, lines *bufio.Scanner, name string) {
	s.presenceMu.Lock()
	s.watchers[name] = true
	s.watching++
	s.presenceMu.Unlock()

	fmt.Fprintln(conn, name)
	for lines.Scan() {
		fmt.Fprintln(conn, s.isWatching(name))
	}

	s.presenceMu.Lock()
	delete(s.watchers, name)
	springTrap("within", name)
	s.watching--
	s.presenceMu.Unlock()
}

func (s *server) isWatching(name string) bool {
	s.presenceMu.Lock()
	defer s.presenceMu.Unlock()
	return s.watchers[name]
}

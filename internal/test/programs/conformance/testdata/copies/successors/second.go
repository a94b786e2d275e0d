//go:build second

package main

import (
	"net"
	"time"
)

func (s *server) begin(command, name string, conn net.Conn) { s.start(command, name, conn) }

// start is the first build's begin. Its timer has another text and a new neighbour, the variable of one deferred call has
// another name, and the other calls another method.
func (s *server) start(command, name string, conn net.Conn) {
	s.enter(name)
	switch command {
	case "issue":
		time.AfterFunc(time.Hour, func() { println(name) })
		s.keep(name, time.AfterFunc(time.Hour, func() {
			s.leave(name)
			s.enter("expired-" + name)
		}))
	case "visit":
		visitor := name
		defer s.leave(visitor)
		wait(conn)
	case "watch":
		unwatch := true
		defer s.forget(name, unwatch)
		wait(conn)
	}
}

func (s *server) forget(name string, _ bool) { s.leave(name) }

// kind makes the dictionary of a seat longer than in the first build.
func (s *seat[T]) kind() any { return map[string][]T{} }

//go:build !second && !wrong

package main

import (
	"net"
	"time"
)

func (s *server) begin(command, name string, conn net.Conn) {
	s.enter(name)
	switch command {
	case "visit":
		defer s.leave(name)
		wait(conn)
	case "watch":
		defer s.unwatch(name)
		wait(conn)
	case "issue":
		s.keep(name, time.AfterFunc(time.Hour, func() { s.leave(name) }))
	}
}

func (s *server) unwatch(name string) { s.leave(name) }

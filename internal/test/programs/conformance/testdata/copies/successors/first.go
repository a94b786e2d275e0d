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
		watched := s // its type is not plain to see, so the method value is stored
		defer watched.unwatch(name)
		wait(conn)
	case "issue":
		s.keep(name, time.AfterFunc(time.Hour, func() { s.leave(name) }))
	}
}

func (s *server) unwatch(name string) { s.leave(name) }

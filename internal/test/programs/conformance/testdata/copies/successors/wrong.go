//go:build wrong

package main

import (
	"net"
	"time"
)

// begin has a timer with one more variable than in the first build, and defers nothing.
func (s *server) begin(command, name string, _ net.Conn) {
	s.keep(name, time.AfterFunc(time.Hour, func() { s.leave(command + name) }))
}

package main

import (
	"fmt"
	"net"
)

// A seat gives generic code methods to make values of. Each removes one name.
type seat[T any] struct {
	server *server
	name   string
}

func (s *seat[T]) free() { s.server.leave(s.name + describe[T]()) }

func describe[T any]() string { return fmt.Sprintf("-%T", *new(T)) }

func (s seat[T]) vacate() { s.server.leave(s.name + "-value") }

type guest struct {
	server *server
	name   string
}

func (g *guest) depart() { g.server.leave(g.name + "-parameter") }

func dismiss[T any](s *seat[T]) { s.server.leave(s.name + "-function") }

// sit has each kind of function value that needs a dictionary.
func sit[T any, G interface{ depart() }](s *server, name string, guest G, conn net.Conn) {
	for _, suffix := range []string{describe[T](), "-value", "-parameter", "-function"} {
		s.enter(name + suffix)
	}

	taken, release := newSeat[T](s, name), dismiss[T]
	defer taken.vacate()
	defer guest.depart()
	defer release(taken)
	attend(conn, taken.free)
}

func newSeat[T any](s *server, name string) *seat[T] { return &seat[T]{s, name} }

func attend(conn net.Conn, done func()) {
	defer done()
	wait(conn)
}

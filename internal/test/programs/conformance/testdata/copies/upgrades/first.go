//go:build !second && !wrong

package main

import (
	"fmt"
	"sync"
)

var totals struct{ steps int }

type server struct {
	mu    sync.Mutex
	zoo   []*zoo
	carts map[string]*cart
	today visits
	quota *quota
}

func newServer() *server { return new(server) }

func (*server) noteSeed(*cart) {}

type mark struct{}

type cart struct {
	sum     int
	legacy  string
	lines   []item
	hook    func() string
	payment fmt.Stringer
	text    *string
}

func (c *cart) price() *int { return &c.sum }

type item struct {
	at    point
	name  string
	count int16
	bits  [70]byte
	next  *item
}

type (
	point struct{ x, y int32 }
	key   struct {
		name string
		id   int8
	}
	label   struct{ text string }
	wrapper struct{ item *item }
)

func oldValue() any { return retired(1) }

type retired int

func (*server) serveOwn(string, *cart) any { return "unknown" }

func greet() string { return "hello" }

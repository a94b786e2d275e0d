//go:build wrong

package main

// This build differs from the first in each way that would misread its state.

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
	amount  int
	legacy  []byte
	lines   []item
	hook    func() string
	payment fmt.Stringer
	text    *string
}

func (c *cart) price() *int { return &c.amount }

type item struct {
	at    point
	name  string
	count int16
	bits  [71]byte
	next  *item
}

type (
	point struct{ x, y int32 }
	key   struct {
		name string
		id   int8
		shop int
	}
	label   struct{ text string }
	wrapper struct{ item, other *item }
)

func oldValue() any { return 1 }

func (*server) serveOwn(string, *cart) any { return "unknown" }

func greet() error { return nil }

//go:build second

package main

// This build orders all fields differently, adds some at every depth, renames one and drops one.

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
)

var totals struct {
	coupons int8
	steps   int
}

type server struct {
	vouchers map[string]*voucher
	limit    int
	quota    *quota
	today    visits
	history  []visits // which makes the type of today data
	seed     *cart
	carts    map[string]*cart
	zoo      []*zoo
	mu       sync.Mutex
}

func newServer() *server { return &server{limit: 7, vouchers: map[string]*voucher{}} }

func (s *server) noteSeed(c *cart) { s.seed = c }

type mark struct{ reason string }

type cart struct {
	coupon  string
	mu      sync.RWMutex
	views   atomic.Int64
	mail    chan voucher
	text    *string
	payment fmt.Stringer
	hook    func() string
	lines   []item
	total   int
}

func (c *cart) price() *int { return &c.total }

type item struct {
	gift  bool
	bits  [70]byte
	note  *voucher
	tags  [2][]string
	extra any
	next  *item
	count int16
	name  string
	at    point
}

type (
	point struct{ z, y, x int32 }
	key   struct {
		id   int8
		name string
	}
	label struct {
		language byte
		text     string
	}
	wrapper struct{ item *item }
)

// The local type shifts Go's numbers of all later ones, and has the name of a stored one.
func oldValue() any {
	type label struct{ unrelated bool }
	unrelated = label{}
	return pensioned(1)
}

var unrelated any

type pensioned int

type voucher struct{ code string }

func (v voucher) String() string { return v.code }

func (s *server) serveOwn(command string, c *cart) any {
	c.mu.Lock()
	defer c.mu.Unlock()

	if command == "hook" {
		c.hook = func() string { return command }
	}
	if command == "coupon" {
		c.views.Add(1)
		c.coupon, c.payment, c.text = "half", voucher{"paid"}, &c.coupon
		c.lines[0].gift, c.lines[0].note = true, &voucher{"note"}
		c.mail = make(chan voucher, 1)
		c.mail <- voucher{"mail"}
		for i := range 600 {
			s.vouchers[strconv.Itoa(i)] = &voucher{"v"}
		}
	}
	return fmt.Sprintf("%d %v %q %d %d %t %v", s.limit, s.vouchers["599"], c.coupon, c.views.Load(), len(c.mail), c.lines[0].gift, c.lines[0].note)
}

func greet() string { return "hello" }

//go:build second

package main

import (
	"container/list"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type tenant struct {
	visits int

	pages map[string]int
	stats [2]struct{ hits map[string]int }

	parent *tenant
	done   chan bool
	hook   func()
	extra  any
	limits struct{ next *int }
	latest atomic.Pointer[int]

	// The zeroes of these are ready for use.
	rank    int
	tags    []string
	created time.Time
	recent  list.List
	cache   sync.Map
}

type row struct {
	id    int
	marks map[string]int
}

type member struct {
	age   int
	roles map[string]int
}

type store struct {
	size  int
	index map[string]int
}

type session struct {
	id     int
	values map[string]int
}

func newTenant() *tenant { return &tenant{pages: map[string]int{}} }
func newStore() *store   { return &store{index: map[string]int{}} }

// serveMaps has the commands about a map. Their argument is its field, a space, and the key or index of its struct.
func (s *server) serveMaps(command, argument string, held *map[string]int) any {
	field, name, _ := strings.Cut(argument, " ")
	m := s.find(field, name, *held)

	switch command {
	case "count":
		m["n"]++
		return m["n"]
	case "show":
		return fmt.Sprint(m != nil, len(maps.Clone(m)), m["n"])
	case "hold":
		*held = m
	case "clear":
		delete(m, "n")
		clear(m)
	case "alias":
		s.tenants["alias"] = &tenant{pages: m}
	case "swap":
		s.rows[0], s.rows[1] = s.rows[1], s.rows[0]
	case "age":
		members := s.members.(map[string]member)
		older := members[name]
		older.age++
		members[name] = older
		return older.age
	case "miss":
		// So many absent keys make a lazy map forget entries.
		ages := 0
		for i := range 5000 {
			ages += s.members.(map[string]member)["absent"+strconv.Itoa(i)].age
		}
		return ages
	case "replace":
		s.tenants["carl"].pages = m
	case "unset":
		s.tenants[name].pages = nil
	}
	return "ok"
}

func (s *server) find(field, name string, held map[string]int) map[string]int {
	switch field {
	case "pages":
		return s.tenants[name].pages
	case "hits":
		return s.tenants[name].stats[1].hits
	case "marks":
		i, _ := strconv.Atoi(name)
		return s.rows[i].marks
	case "received":
		return (<-s.queue).marks
	case "roles":
		return s.members.(map[string]member)[name].roles
	case "index":
		return s.store.(*store).index
	case "values":
		return s.session.values
	}
	return held
}

// This server has three builds: without a tag, and with the tags second and wrong. It answers one command on each
// line. A kept state was written by the first, so its stored types and mutate must stay as they are.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
)

type visits struct{ count int }

var guest = new(cart)

func main() {
	srv := newServer()
	srv.zoo, srv.carts, srv.quota = newZoo(), map[string]*cart{}, newQuota()
	if os.Getenv("WITH_SEED") != "" {
		srv.carts["seed"] = new(cart)
		srv.noteSeed(srv.carts["seed"])
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				command, argument, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, srv.serve(command, argument))
			}
		}()
	}
}

func (s *server) serve(command, argument string) (answer any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		if cause := recover(); cause != nil {
			answer = cause
		}
	}()

	n, _ := strconv.Atoi(argument)
	switch c := s.carts[argument]; command {
	case "mutate":
		for range n {
			s.zoo[0].mutate(totals.steps)
			totals.steps++
		}
	case "verify":
		return s.zoo[0].verify(totals.steps)
	case "fill":
		for i := range n {
			s.carts[strconv.Itoa(i)] = &cart{lines: []item{{count: int16(i)}}}
		}
	case "buy":
		if c == nil {
			c = &cart{lines: make([]item, 1)}
			s.carts[argument] = c
		}
		*c.price()++
		return *c.price()
	case "count":
		return c.lines[0].count
	case "more":
		c.lines[0].count++
	case "closure":
		c.hook = func() string { return argument }
	case "call":
		return c.hook()
	case "pass":
		s.carts["heir"] = &cart{hook: c.hook, payment: c.payment, text: c.text}
		c.hook, c.payment, c.text = nil, nil, nil
	case "payment":
		return c.payment.String()
	case "text":
		return *c.text
	case "visit":
		s.today.count++
		return s.today.count
	case "mark":
		s.zoo[0].byAny.Store("mark", new(mark))
	case "keep":
		s.zoo[0].byAny.Store(argument, sample(argument))
	case "use":
		kept, _ := s.zoo[0].byAny.Load(argument)
		return describe(kept)
	case "replace":
		s.quota = newQuota()
	case "guest":
		s.carts["guest"] = guest
	case "collect":
		runtime.GC()
	default:
		return s.serveOwn(command, c)
	}
	return "ok"
}

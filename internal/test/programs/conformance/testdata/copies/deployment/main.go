// This server has settings of each shape, which it makes from its first argument. Its second argument is its signing
// key, which it generates without one. It loads its stock while it already listens.
package main

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync"
)

type database struct{ password string }

type config struct {
	secret, key string
	retries     int
	database    *database
}

type account struct{ name string }

// A session points to all that is no state.
type session struct {
	config  *config
	admins  map[string]*account
	ports   []string
	token   *string
	theme   *look
	palette *[2]string
	admin   *account
}

// An index is made at its first use.
type index struct {
	fold  func(string) string
	words map[string]int
}

type server struct {
	mu       sync.Mutex
	banner   string
	config   *config
	admins   map[string]*account
	ports    []string
	token    *string
	stock    int
	index    *index
	spare    index
	sessions map[string]*session
}

type look struct{ name string }

var aliases sync.Map

var (
	limit int
	theme *look
	table = struct {
		version int
		palette [2]string
	}{1, [2]string{"red", "green"}}
)

func (s *server) load(listens chan bool) {
	<-listens
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stock = 10
}

func main() {
	name, key := os.Args[1], os.Args[2]
	if key == "" {
		key = rand.Text()
	}
	token := "token-" + name
	limit, theme = len(name), &look{"theme-" + name}
	srv := &server{
		banner: "banner-" + name, config: &config{"secret-" + name, key, len(name), &database{"password-" + name}},
		admins: map[string]*account{"admin-" + name: {name}}, ports: strings.Split(name, ""), token: &token,
		spare: index{fold: func(string) string { return name }}, sessions: map[string]*session{},
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	listens := make(chan bool)
	go func() {
		close(listens)
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			fmt.Fprintln(conn, srv.serve(lines.Text()))
		}
	}()

	srv.load(listens)
	fmt.Println(listener.Addr())
	select {}
}

func describe(c *config, admins map[string]*account, ports []string, token *string) string {
	text := fmt.Sprint(c.secret, " ", c.retries, " ", c.database.password, " ", ports, " ", *token)
	for name := range admins {
		text += " " + name
	}
	return text
}

func (s *server) serve(command string) any {
	if command == "reload" {
		listens := make(chan bool)
		close(listens)
		s.load(listens)
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	switch command {
	case "settings":
		return fmt.Sprint(s.banner, " ", limit, " ", describe(s.config, s.admins, s.ports, s.token))
	case "key":
		return s.config.key
	case "sell":
		s.stock--
		return s.stock
	case "login":
		s.sessions["ann"] = &session{config: s.config, admins: s.admins, ports: s.ports, token: s.token, theme: theme, palette: &table.palette}
	case "login plainly":
		s.sessions["bob"] = &session{config: s.config}
	case "session":
		ann := s.sessions["ann"]
		return fmt.Sprint(describe(ann.config, ann.admins, ann.ports, ann.token), " ", ann.theme.name, " ", ann.palette == &table.palette)
	case "plain session":
		return s.sessions["bob"].config.secret
	case "pick":
		for _, s.sessions["ann"].admin = range s.admins {
		}
	case "change":
		s.banner, s.admins["intruder"], table.palette[0] = "changed", nil, "blue"
		aliases.Store("root", "admin")
	case "exit":
		os.Exit(0)
	case "count":
		if s.index == nil {
			s.index = &index{fold: strings.ToUpper, words: map[string]int{}}
		}
		s.index.words[s.index.fold("tea")]++
		return fmt.Sprint(s.index.words, " ", s.spare.fold(""))
	}
	return "ok"
}

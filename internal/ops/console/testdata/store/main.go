// Store is a server with a state for the console's tests and pictures. It obeys the lines of its standard input, and
// answers each.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

type server struct {
	mu       sync.Mutex
	users    map[string]*user
	sessions map[string]*session

	stockMu sync.Mutex
	stock   map[string]int
	pending []order
}

type user struct {
	name, email  string
	passwordHash string
}

type session struct {
	user    *user
	cart    map[string]int
	expires time.Time
}

type order struct {
	id      int
	product string
	people  int
}

func main() {
	srv := &server{
		users:    map[string]*user{},
		sessions: map[string]*session{},
		stock:    map[string]int{"coffee": 1000, "tea": 1000, "teapot": 10},
		pending:  []order{{1041, "tea", 2}, {1042, "teapot", 0}, {1043, "coffee", 4}},
	}
	serve(srv)
}

func serve(s *server) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		switch verb, argument, _ := strings.Cut(lines.Text(), " "); verb {
		case "sign-up":
			count, _ := strconv.Atoi(argument)
			for range count {
				s.signUp()
			}
		case "restock":
			s.restock(argument)
		case "hang":
			locked := make(chan struct{})
			go s.takeInventory(locked)
			<-locked
		case "wait":
			go s.restock("tea")
		}
	}
}

func (s *server) signUp() {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := len(s.users)
	name := []string{"anna", "ben", "carla", "dev", "emil"}[n%5] + strconv.Itoa(n/5)
	s.users[name] = &user{name, name + "@example.com", "the-secret-of-" + name}
	s.sessions[fmt.Sprintf("%08X", uint32(n+1)*2654435761)] = &session{s.users[name], map[string]int{"tea": 1 + n%3}, time.Now().Add(time.Hour)}
}

func (s *server) restock(product string) {
	s.stockMu.Lock()
	defer s.stockMu.Unlock()
	s.stock[product]++
}

func (s *server) takeInventory(locked chan<- struct{}) {
	s.stockMu.Lock()
	defer s.stockMu.Unlock()
	close(locked)
	time.Sleep(time.Hour)
}

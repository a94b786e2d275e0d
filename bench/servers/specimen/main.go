// Specimen is the server on which ../ measures one active copy. It has four parts: accounts that a goroutine owns,
// sessions, a counter behind one mutex, and a chat.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync"

	"github.com/gorilla/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

type server struct {
	bank *bank
	chat *chat

	sessionsMu sync.RWMutex
	sessions   map[int]*session

	countMu sync.Mutex
	count   int
}

func main() {
	s := &server{
		bank:     &bank{orders: make(chan order), journal: map[int]int{}},
		chat:     &chat{joins: make(chan chan []byte), leaves: make(chan chan []byte), messages: make(chan []byte), inboxes: map[chan []byte]bool{}},
		sessions: map[int]*session{},
	}
	go s.bank.run(zap.NewExample(), prometheus.NewCounter(prometheus.CounterOpts{Name: "transfers"}))
	go s.chat.run()

	http.HandleFunc("GET /copy", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Getenv("COPY")) })
	http.HandleFunc("POST /transfer/{n}", s.bank.serve)
	http.HandleFunc("GET /balances", s.bank.serve)
	http.HandleFunc("GET /journal/{n}", s.bank.serve)
	http.HandleFunc("POST /sessions/{n}", s.addSessions)
	http.HandleFunc("GET /sessions", s.countSessions)
	http.HandleFunc("/session/{n}", s.useSession)
	http.HandleFunc("/count", s.useCount)
	http.HandleFunc("GET /ws", s.chat.serve)
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// number returns the number in a request's path, or 0.
func number(r *http.Request) int {
	n, _ := strconv.Atoi(r.PathValue("n"))
	return n
}

// A bank has no lock: one goroutine owns it.
type bank struct {
	orders   chan order
	balances [4]int
	journal  map[int]int // the IDs of the transfers, by their position from 0
}

type order struct {
	transfer    int // its ID; 0 only reads
	journalFrom int // the first position to return, or -1
	reply       chan statement
}

type statement struct {
	Version  int // the number of transfers so far
	Balances [4]int
	Journal  []int `json:",omitempty"`
}

func (b *bank) run(logger *zap.Logger, transfers prometheus.Counter) {
	for o := range b.orders {
		if id := o.transfer; id != 0 {
			// The logger and the counter synchronise between the two writes.
			b.balances[id%4] -= id
			logger.Info("transfer", zap.Int("id", id))
			transfers.Inc()
			b.balances[(id+1)%4] += id
			b.journal[len(b.journal)] = id
		}

		result := statement{Version: len(b.journal), Balances: b.balances}
		for i := o.journalFrom; i >= 0 && i < len(b.journal) && len(result.Journal) < 1000; i++ {
			result.Journal = append(result.Journal, b.journal[i])
		}
		o.reply <- result
	}
}

func (b *bank) serve(w http.ResponseWriter, r *http.Request) {
	o := order{journalFrom: -1, reply: make(chan statement, 1)} // the owner never waits for a handler
	if r.Method == http.MethodPost {
		o.transfer = number(r)
	} else if r.PathValue("n") != "" {
		o.journalFrom = number(r)
	}
	b.orders <- o
	json.NewEncoder(w).Encode(<-o.reply)
}

type session struct {
	mu     sync.Mutex
	name   string
	visits int
}

func (s *server) addSessions(_ http.ResponseWriter, r *http.Request) {
	s.sessionsMu.Lock()
	defer s.sessionsMu.Unlock()
	for range number(r) {
		id := len(s.sessions)
		s.sessions[id] = &session{name: fmt.Sprint("customer ", id)}
	}
}

// countSessions reads every session, which brings it into this copy's memory.
func (s *server) countSessions(w http.ResponseWriter, _ *http.Request) {
	s.sessionsMu.RLock()
	defer s.sessionsMu.RUnlock()
	named := 0
	for _, customer := range s.sessions {
		if customer.name != "" {
			named++
		}
	}
	fmt.Fprint(w, named)
}

func (s *server) useSession(w http.ResponseWriter, r *http.Request) {
	s.sessionsMu.RLock()
	customer := s.sessions[number(r)]
	s.sessionsMu.RUnlock()
	if customer == nil {
		http.NotFound(w, r)
		return
	}

	customer.mu.Lock()
	defer customer.mu.Unlock()
	if r.Method == http.MethodPost {
		customer.visits++
	}
	fmt.Fprint(w, customer.name)
}

func (s *server) useCount(w http.ResponseWriter, r *http.Request) {
	s.countMu.Lock()
	defer s.countMu.Unlock()
	if r.Method == http.MethodPost {
		s.count++
	}
	fmt.Fprint(w, s.count)
}

// A chat has no lock either. It drops a client that falls behind.
type chat struct {
	joins, leaves chan chan []byte
	messages      chan []byte
	inboxes       map[chan []byte]bool
}

func (c *chat) run() {
	drop := func(inbox chan []byte) {
		if c.inboxes[inbox] {
			delete(c.inboxes, inbox)
			close(inbox)
		}
	}
	for {
		select {
		case inbox := <-c.joins:
			c.inboxes[inbox] = true
		case inbox := <-c.leaves:
			drop(inbox)
		case message := <-c.messages:
			for inbox := range c.inboxes {
				select {
				case inbox <- message:
				default:
					drop(inbox)
				}
			}
		}
	}
}

func (c *chat) serve(w http.ResponseWriter, r *http.Request) {
	inbox := make(chan []byte, 64) // more than the judge has in flight
	c.joins <- inbox
	defer func() { c.leaves <- inbox }()

	conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	go func() {
		defer conn.Close()
		for message := range inbox {
			conn.WriteMessage(websocket.TextMessage, message) // after an error the reader ends too
		}
	}()
	for {
		_, message, err := conn.ReadMessage()
		if err != nil {
			return
		}
		c.messages <- message
	}
}

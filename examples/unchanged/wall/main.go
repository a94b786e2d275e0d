// Wall is a WebSocket server on which clients post lines for all to read. One goroutine owns its state.
//
//	go run . 127.0.0.1:8080
//	go run ./client 127.0.0.1:8080 hello
//
// docs/start/websocket.md runs it as three copies.
package main

import (
	"log"
	"net/http"
	"os"
	"time"
)

// version is set by the linker.
var version = "1"

// keptLines is the number of lines that a new client gets.
const keptLines = 100

// A wall has no lock: only its goroutine run uses clients and history.
type wall struct {
	enter, leave chan *client
	posts        chan string
	pings        chan bool

	clients map[*client]bool
	history []string
}

type client struct {
	socket *socket
	lines  chan string
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: wall ADDRESS")
	}

	w := &wall{
		enter: make(chan *client), leave: make(chan *client), posts: make(chan string), pings: make(chan bool),
		clients: map[*client]bool{},
	}
	go w.run()

	http.HandleFunc("GET /ws", w.serve)
	http.HandleFunc("GET /health", func(http.ResponseWriter, *http.Request) { w.pings <- true })
	server := &http.Server{Addr: os.Args[1], ReadHeaderTimeout: 10 * time.Second}
	log.Fatal(server.ListenAndServe())
}

func (w *wall) run() {
	for {
		select {
		case c := <-w.enter:
			w.clients[c] = true
			c.lines <- "wall " + version
			for _, line := range w.history {
				c.lines <- line
			}
		case c := <-w.leave:
			w.remove(c)
		case line := <-w.posts:
			w.history = append(w.history[max(0, len(w.history)+1-keptLines):], line)
			w.broadcast(line)
		case <-w.pings:
		}
	}
}

// broadcast drops a client that does not keep up.
func (w *wall) broadcast(line string) {
	for c := range w.clients {
		select {
		case c.lines <- line:
		default:
			w.remove(c)
		}
	}
}

func (w *wall) remove(c *client) {
	if w.clients[c] {
		delete(w.clients, c)
		close(c.lines)
	}
}

func (w *wall) serve(response http.ResponseWriter, request *http.Request) {
	s, err := upgrade(response, request)
	if err != nil {
		http.Error(response, err.Error(), http.StatusBadRequest)
		return
	}

	c := &client{socket: s, lines: make(chan string, 2*keptLines)} // with room for the history
	go c.write()
	w.enter <- c
	for line, err := s.read(); err == nil; line, err = s.read() {
		w.posts <- line
	}
	w.leave <- c
}

func (c *client) write() {
	defer c.socket.conn.Close()
	for line := range c.lines {
		if c.socket.write(line) != nil {
			return
		}
	}
}

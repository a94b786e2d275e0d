// This server waits at channels that another copy has made. "make" makes them, with the goroutines at their other ends.
// "healthy" begins waits that need none of those goroutines, and "hang" begins waits that do.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"sync"
	"time"
)

type request struct{ reply chan int }

type room struct {
	events   chan string   // of a subscriber
	moves    chan int      // of a game
	requests chan *request // of a counter
	finished chan struct{} // of a computation
	result   chan int      // likewise

	done  chan struct{} // any copy may close the room
	queue chan string   // any copy may send
	slow  chan int      // "consume" starts its receiver
	turns chan int      // likewise
	news  []chan string // of later subscribers
}

type server struct {
	mu   sync.Mutex
	jobs chan int
	all  []*room
}

func main() {
	srv := &server{jobs: make(chan int)}
	go func() {
		for range srv.jobs {
		}
	}()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	conn, err := listener.Accept()
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		srv.handle(lines.Text())
		fmt.Fprintln(conn, "ok")
	}
}

func (s *server) handle(command string) {
	s.mu.Lock()
	if command == "make" {
		s.all = append(s.all, newRoom())
	}
	r := s.all[0]
	news := make(chan string)
	r.news = append(r.news, news)
	s.mu.Unlock()

	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(time.Hour, cancel)
	switch command {
	case "consume":
		go func() { r.slow <- 1; r.turns <- 1 }()
		<-r.slow
		<-r.turns
	case "healthy":
		go idleWorker(r)
		go subscriber(r, news)
		go subscriber(r, make(chan string))
		go producer(r.slow)
		go producer(r.turns)
	case "hang":
		go publish(r)
		go move(r)
		go move(r)
		go count(r)
		go awaitEnd(ctx, r)
		go awaitResult(r)
	}
}

func newRoom() *room {
	r := &room{
		events: make(chan string, 1), moves: make(chan int), requests: make(chan *request, 4), finished: make(chan struct{}), result: make(chan int, 1),
		done: make(chan struct{}), queue: make(chan string, 8), slow: make(chan int, 1), turns: make(chan int),
	}
	go func() {
		for {
			select {
			case <-r.events:
			case <-r.moves:
			case q := <-r.requests:
				q.reply <- 1
			}
		}
	}()
	return r
}

func idleWorker(r *room) { <-r.queue }

func subscriber(r *room, news chan string) {
	select {
	case <-news:
	case <-r.done:
	}
}

func producer(to chan int) {
	for {
		to <- 1
	}
}

func publish(r *room) {
	for {
		select {
		case r.events <- "news":
		case <-r.done:
		}
	}
}

func move(r *room) { r.moves <- 1 }

func count(r *room) {
	q := &request{make(chan int)}
	r.requests <- q
	<-q.reply
}

func awaitEnd(ctx context.Context, r *room) {
	select {
	case <-r.finished:
	case <-ctx.Done():
	}
}

func awaitResult(r *room) { <-r.result }

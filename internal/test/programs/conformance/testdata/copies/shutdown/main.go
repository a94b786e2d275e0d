// A server whose shutdown closes its queue, writes its sessions to a database, and empties them. The first argument says
// how the goroutine that does so learns of the signal, and the second is the database's address.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type server struct {
	mu       sync.Mutex
	sessions map[int]*int
	clients  map[string]bool
	done     int
	closed   bool
	orders   chan int
}

var (
	srv     = &server{sessions: map[int]*int{}, clients: map[string]bool{}, orders: make(chan int, 10)}
	jobs    = make(chan int, 10)
	worked  = make(chan int, 10)
	workers sync.WaitGroup
)

// job stands for work that outlasts several looks of the drain.
func job() {
	time.Sleep(100 * time.Millisecond)
	srv.mu.Lock()
	srv.done++
	srv.mu.Unlock()
}

func main() {
	go func() {
		for range jobs {
			job()
		}
	}()
	workers.Go(func() {
		for range srv.orders {
			job()
		}
	})

	listener, web := listen(), listen()
	accept := func() {
		go (&http.Server{Handler: http.HandlerFunc(slowly), ConnState: reportNew}).Serve(web)
		fmt.Printf("%v\n%v\n", listener.Addr(), web.Addr())
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}
	awaitSignal(os.Args[1], listener, accept)
	shutDown(os.Args[2])
}

func listen() net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	return listener
}

func awaitSignal(way string, listener net.Listener, accept func()) {
	signals := make(chan os.Signal, 1)
	if way != "context" && way != "never" {
		signal.Notify(signals, syscall.SIGTERM)
	}

	switch way {
	case "context":
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		go accept()
		<-ctx.Done()
	case "listener":
		go func() { <-signals; listener.Close() }()
		accept()
	case "value":
		quit := make(chan bool)
		go func() { <-signals; quit <- true }()
		go accept()
		<-quit
	case "group":
		var parts sync.WaitGroup
		parts.Go(func() { <-signals })
		go accept()
		parts.Wait()
	case "flag":
		var stops atomic.Bool
		go func() { <-signals; stops.Store(true) }()
		go accept()
		for !stops.Load() {
			time.Sleep(time.Millisecond)
		}
	case "quit":
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGQUIT)
		go accept()
		<-signals
	case "poll", "timer", "condition":
		go accept()
		<-worked // a goroutine that has had work is shutdown code only if it is seen to learn of the signal
		awaitIndirectly(way, signals)
	case "deaf":
		accept()
	default:
		go accept()
		<-signals
	}
}

func awaitIndirectly(way string, signals chan os.Signal) {
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex
	stopped, stops := sync.NewCond(&mu), false
	go func() {
		<-signals
		if way == "timer" {
			time.AfterFunc(time.Millisecond, cancel)
			return
		}
		cancel()
		mu.Lock()
		stops = true
		mu.Unlock()
		stopped.Broadcast()
	}()

	switch way {
	case "poll":
		for ticks := time.Tick(time.Millisecond); ctx.Err() == nil; {
			<-ticks
		}
	case "timer":
		<-ctx.Done()
	default:
		mu.Lock()
		for !stops {
			stopped.Wait()
		}
		mu.Unlock()
	}
}

func shutDown(database string) {
	// The wait group would tell a goroutine of the signal that has learnt of it in no other way.
	if close(srv.orders); os.Args[1] == "signal" {
		workers.Wait()
	}

	srv.mu.Lock()
	srv.closed = true
	srv.mu.Unlock()

	srv.mu.Lock()
	defer srv.mu.Unlock()
	sum := 0
	for id, value := range srv.sessions {
		sum += *value
		delete(srv.sessions, id)
	}

	conn, err := net.Dial("tcp", database)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Fprintln(conn, sum, len(srv.sessions))
	bufio.NewReader(conn).ReadString('\n')
}

func reportNew(_ net.Conn, state http.ConnState) {
	if state == http.StateNew {
		fmt.Println("connected")
	}
}

func slowly(w http.ResponseWriter, r *http.Request) {
	fmt.Println("request")
	job()
	fmt.Fprint(w, r.Context().Err())
}

func serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		answer := "ok"

		srv.mu.Lock()
		switch command {
		case "join":
			srv.clients[argument] = true
			defer leave(argument)
		case "fill":
			n, _ := strconv.Atoi(argument)
			for i := range n {
				one := 1
				srv.sessions[i] = &one
			}
		case "job":
			jobs <- 1
			worked <- 1
		case "order":
			srv.orders <- 1
		case "janitor":
			go func() {
				for {
					time.Sleep(10 * time.Millisecond)
				}
			}()
		case "spawn":
			go job()
		case "read":
			answer = fmt.Sprintf("sessions %d, clients %d, done %d, closed %v", len(srv.sessions), len(srv.clients), srv.done, srv.closed)
		}
		srv.mu.Unlock()
		fmt.Fprintln(conn, answer)
	}
}

func leave(name string) {
	srv.mu.Lock()
	delete(srv.clients, name)
	srv.mu.Unlock()
}

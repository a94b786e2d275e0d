// The deferred calls of this server capture all that a handler has. Its argument is its name. At "visit" it sends
// requests to its own HTTPS server, whose handlers never return.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

type userKey struct{}

type job struct {
	ctx    context.Context
	cancel context.CancelFunc
}

type server struct {
	log    *slog.Logger
	client *http.Client

	mu       sync.Mutex
	visitors int
	reports  []string
	jobs     map[string]job

	doneOfRoom []<-chan struct{}
}

var audit *log.Logger

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = r.WithContext(context.WithValue(r.Context(), userKey{}, "ann"))
	ctx, logger, trail, client := r.Context(), s.log.With("path", r.URL.Path), audit, s.client
	control := http.NewResponseController(w)
	var conn net.Conn
	var buffers *bufio.ReadWriter
	if r.URL.Path == "/hijack" {
		conn, buffers, _ = control.Hijack()
	}

	s.mu.Lock()
	s.visitors++
	if r.URL.Path == "/h2" {
		s.jobs["request"] = job{ctx: ctx}
	}
	s.mu.Unlock()
	defer func() {
		<-ctx.Done()
		<-r.Context().Done()
		var err error
		if conn == nil {
			_, _ = io.WriteString(w, "bye")
			err = control.Flush()
		} else {
			_, _ = buffers.ReadByte()
			_, err = conn.Write([]byte("bye"))
			conn.Close()
		}
		logger.Info("left", "addr", r.RemoteAddr)
		trail.Print("audited")
		s.leave(fmt.Sprint(r.URL.Path, " ", ctx.Value(userKey{}), " ", r.Context().Value(userKey{}), " ", err != nil, " ", client == s.client))
	}()

	if conn == nil {
		control.Flush()
	} else {
		buffers.WriteString("HTTP/1.1 200 OK\r\n\r\n")
		buffers.Flush()
	}
	select {}
}

func (s *server) leave(report string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.visitors--
	s.reports = append(s.reports, report)
	slices.Sort(s.reports)
}

// work stores a context that no request leads to. Only a call of its cancel function ends that.
func (s *server) work(name string, isStored chan bool) {
	ctx, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	s.jobs[name] = job{ctx, cancel}
	s.mu.Unlock()
	defer cancel()
	isStored <- true
	<-ctx.Done()
}

// open stores contexts of all kinds that a room may have.
func (s *server) open(ofSignals context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(name string) func(context.Context, context.CancelFunc) {
		return func(ctx context.Context, cancel context.CancelFunc) { s.jobs[name] = job{ctx, cancel} }
	}

	add("room")(context.WithCancel(context.Background()))
	add("player")(context.WithTimeout(s.jobs["room"].ctx, time.Hour))
	add("closed")(context.WithCancel(context.Background()))
	add("brief")(context.WithTimeout(context.Background(), time.Second))
	add("signals")(context.WithCancel(ofSignals))
	s.jobs["closed"].cancel()
	s.doneOfRoom = []<-chan struct{}{s.jobs["room"].ctx.Done()}
}

// visitLocally captures what only main has a variable for.
func visitLocally(logger *log.Logger, client *http.Client, isStored chan bool) {
	defer func() { logger.Print("local ", client.Timeout) }()
	isStored <- true
	select {}
}

func main() {
	name := os.Args[1]
	audit = log.New(os.Stderr, name+": ", 0)
	srv := &server{
		log:    slog.New(slog.NewTextHandler(os.Stderr, nil)).With("copy", name),
		client: &http.Client{Transport: new(http.Transport)},
		jobs:   map[string]job{},
	}
	localLog, localClient := log.New(os.Stderr, "", 0), &http.Client{Transport: new(http.Transport), Timeout: time.Second}

	ofSignals, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	conn, err := listener.Accept()
	if err != nil {
		log.Fatal(err)
	}

	isStored := make(chan bool)
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		switch verb, name, _ := strings.Cut(lines.Text(), " "); verb {
		case "visit":
			visit(srv)
		case "local":
			go visitLocally(localLog, localClient, isStored)
			<-isStored
		case "work":
			go srv.work(name, isStored)
			<-isStored
		case "open":
			srv.open(ofSignals)
		case "awaitchannel":
			<-srv.doneOfRoom[0]
		case "watch":
			done := srv.job(name).ctx.Done()
			go func() {
				<-done
				fmt.Println(name, "has ended")
				os.Exit(0)
			}()
		case "cancel":
			srv.job(name).cancel()
		case "await":
			<-srv.job(name).ctx.Done()
		case "err":
			fmt.Fprintln(conn, srv.job(name).ctx.Err())
			continue
		}
		srv.mu.Lock()
		answer := fmt.Sprint(srv.visitors, srv.reports)
		srv.mu.Unlock()
		fmt.Fprintln(conn, answer)
	}
	select {}
}

func (s *server) job(name string) job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[name]
}

func visit(srv *server) {
	for _, path := range []string{"/h1", "/h2", "/hijack"} {
		web := httptest.NewUnstartedServer(srv)
		web.EnableHTTP2 = path == "/h2"
		web.StartTLS()
		if _, err := web.Client().Get(web.URL + path); err != nil {
			log.Fatal(err)
		}
	}
}

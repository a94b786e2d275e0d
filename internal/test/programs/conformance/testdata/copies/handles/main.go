// This server keeps in its data what works in one process only. Its argument is its name. At "visit" it sends requests
// to its own HTTPS server, whose handler stores all that it has.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"time"
	"unique"
)

type nameKey struct{}

type client struct {
	w       http.ResponseWriter
	r       *http.Request
	conn    net.Conn
	buffers *bufio.ReadWriter
	ctx     context.Context
	cancel  context.CancelFunc
	notify  func() error
	log     *slog.Logger
	audit   *log.Logger
	events  chan string
	counter *int
	idle    *time.Timer
	path    unique.Handle[string]
}

type server struct {
	mu      sync.Mutex
	log     *slog.Logger
	events  chan string
	clients []*client
}

var (
	audit  *log.Logger
	visits struct {
		mu    sync.Mutex
		count int
	}
)

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &client{w: w, r: r, log: s.log.With("path", r.URL.Path), audit: audit, events: s.events, counter: &visits.count, path: unique.Make(r.URL.Path)}
	c.ctx, c.cancel = context.WithTimeout(context.WithValue(r.Context(), nameKey{}, "ann"), time.Hour)
	c.idle = time.NewTimer(time.Hour)
	control := http.NewResponseController(w)
	c.notify = control.Flush
	if r.URL.Path == "/hijack" {
		c.conn, c.buffers, _ = control.Hijack()
		c.notify = func() error {
			c.buffers.WriteString("HTTP/1.1 200 OK\r\n\r\n")
			return c.buffers.Flush()
		}
	}

	s.mu.Lock()
	s.clients = append(s.clients, c)
	c.notify()
	s.mu.Unlock()
	<-c.ctx.Done()
}

func main() {
	name := os.Args[1]
	audit = log.New(prefixed(name), "", 0)
	srv := &server{log: slog.New(slog.NewTextHandler(prefixed(name), nil)), events: make(chan string, 8)}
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
		if lines.Text() == "visit" {
			visit(srv)
		}
		fmt.Fprintln(conn, srv.use())
	}
}

// prefixed returns a pipe whose lines come out on standard error, behind a name.
func prefixed(name string) *os.File {
	r, w, _ := os.Pipe()
	go func() {
		for lines := bufio.NewScanner(r); lines.Scan(); {
			fmt.Fprintln(os.Stderr, name+":", lines.Text())
		}
	}()
	return w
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

// use says for each client whether it is connected, and uses all that it has.
func (s *server) use() (text string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range s.clients {
		var err error
		if c.conn == nil {
			c.w.Header().Set("Trailer", "none")
			_, err = io.WriteString(c.w, "hello")
		} else {
			_, err = c.conn.Write([]byte("hello"))
			_ = c.conn.(*tls.Conn).ConnectionState()
		}

		if !c.idle.Stop() {
			<-c.idle.C
		}
		c.idle.Reset(time.Hour)
		select {
		case <-c.idle.C:
		case c.events <- "event":
		}
		*c.counter++
		c.log.Info("used")
		c.audit.Print("audited")
		text += fmt.Sprint(c.r.URL.Path, " ", c.ctx.Value(nameKey{}), " ", err == nil, c.notify() == nil, c.ctx.Err() == nil, " ", <-s.events, "; ")

		if c.ctx.Err() != nil {
			<-c.r.Context().Done()
			c.cancel()
			io.ReadAll(c.r.Body)
		}
		if c.ctx.Err() != nil && c.conn != nil {
			c.buffers.ReadByte()
			c.conn.Close()
		}
	}
	return text + fmt.Sprint(visits.count)
}

// This program does the deed that its argument names in the middle of a critical section, and exits there. With the
// argument "audit" it prints what such sections have left of themselves, and mends that. With "unlocked" it provokes a
// message, while the file of the next argument has the place of standard error. With "hang up" it finishes a section,
// closes a connection, and is killed when the client has seen that.
package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/big"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"
)

var bank = &struct {
	sync.Mutex
	debits int
	rates  sync.Map
	limits sync.RWMutex
}{}

func main() {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	client := must(net.Dial("tcp", listener.Addr().String()))
	conn := must(listener.Accept()) // the copy joins here

	if os.Args[1] == "audit" {
		bank.Lock()
		fmt.Println(map[int]string{0: "whole", 1: "split"}[bank.debits])
		bank.debits = 0
		bank.Unlock()
	} else if os.Args[1] == "unlocked" {
		os.Stderr.Close()
		defer must(os.Create(os.Args[2])).Close()
		bank.debits++
		must(fmt.Fprint(conn, "answer")) // the copy is ended here
	} else if os.Args[1] == "hang up" {
		bank.Lock()
		bank.debits++
		bank.Unlock()
		conn.Close()
		must(io.ReadAll(client))
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	} else if protocol, deed, isOfHandler := strings.Cut(os.Args[1], ": "); isOfHandler {
		request(listener, protocol, deed)
	} else {
		halfWay(deeds(conn)[os.Args[1]])
	}
}

// halfWay never finishes its section. The exit waits until the hub has all changes that the deed has let go.
func halfWay(deed func()) {
	bank.Lock()
	bank.debits++
	deed()
	os.Exit(7)
}

func deeds(conn net.Conn) map[string]func() {
	awaited, cancel := context.WithCancel(context.Background())
	awaited.Done()
	input, output := io.Pipe()
	unread, written := io.Pipe()
	go output.Write([]byte("text"))
	go io.Copy(io.Discard, unread)
	bank.rates.Store("tea", 1)
	child := exec.Command("echo", "answer")
	child.Stdout = conn
	signalled, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	signalled.Done()

	return map[string]func(){
		"log":      func() { slog.New(slog.NewJSONHandler(io.Discard, nil)).Info("debit") },
		"once":     func() { new(sync.Once).Do(func() {}) },
		"pool":     func() { new(sync.Pool).Put(new(int)) },
		"timer":    func() { time.AfterFunc(time.Hour, func() {}) },
		"lookup":   func() { bank.rates.Load("tea") },
		"range":    func() { bank.rates.Range(func(_, _ any) bool { return true }) },
		"pipe in":  func() { must(input.Read(make([]byte, 4))) },
		"dial":     func() { must((&net.Dialer{Timeout: time.Hour}).DialContext(awaited, "tcp", conn.LocalAddr().String())) },
		"address":  func() { resolver().LookupIPAddr(awaited, "bank.test.") },
		"record":   func() { resolver().LookupTXT(awaited, "bank.test.") },
		"context":  func() { context.AfterFunc(foreignContext{awaited, make(chan struct{})}, func() {}) },
		"output":   func() { must(exec.Command("echo").Output()) },
		"child":    func() { child.Run() },
		"stop":     stop,
		"close":    func() { conn.Close() },
		"go":       func() { go func() {}() },
		"group":    func() { new(sync.WaitGroup).Go(func() {}) },
		"channel":  func() { make(chan int, 1) <- 1 },
		"cancel":   func() { cancel() },
		"pipe out": func() { must(written.Write([]byte("text"))) },
		"socket":   func() { must(fmt.Fprint(conn, "text")) },
		"store":    func() { bank.rates.Store("tea", 2) },
		"runlock":  func() { bank.limits.RLock(); bank.limits.RUnlock() },
	}
}

// A foreignContext makes package context start a goroutine that watches it.
type foreignContext struct {
	context.Context
	done chan struct{}
}

func (c foreignContext) Done() <-chan struct{} { return c.done }

// resolver asks a server of this process, which hangs up.
func resolver() *net.Resolver {
	server := must(net.Listen("tcp", "127.0.0.1:0"))
	time.AfterFunc(0, func() {
		for {
			conn := must(server.Accept())
			conn.Read(make([]byte, 512))
			conn.Close()
		}
	})
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Addr().String())
	}}
}

// request has a handler of this process do the deed.
func request(listener net.Listener, protocol, deed string) {
	url := "http://" + listener.Addr().String()
	transport := &http.Transport{Protocols: new(http.Protocols), ExpectContinueTimeout: time.Hour}
	transport.Protocols.SetHTTP1(!strings.Contains(protocol, "HTTP/2"))
	transport.Protocols.SetHTTP2(strings.Contains(protocol, "HTTP/2"))
	client := &http.Client{Transport: transport}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			return
		}
		halfWay(map[string]func(){
			"form":      func() { expect(r.FormValue("to") == "b") },
			"multipart": func() { expect(r.FormValue("to") == "b") },
			"json":      func() { expect(json.NewDecoder(r.Body).Decode(new(string)) == nil) },
			"close":     func() { r.Body.Close() },
			"flush":     func() { w.(http.Flusher).Flush() },
			"write":     func() { must(w.Write(make([]byte, 16<<10))) },
			"call":      func() { must(client.Get(url)) },
		}[deed])
	})}

	listener = wrappingListener{listener}
	if strings.Contains(protocol, "TLS") {
		url, server.TLSConfig = "https://"+listener.Addr().String(), selfSigned()
		transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
		go server.ServeTLS(listener, "", "")
	} else {
		go server.Serve(listener)
	}

	body, kind := bytes.NewBufferString("to=b"), "application/x-www-form-urlencoded"
	switch deed {
	case "json":
		body = bytes.NewBufferString(`"` + strings.Repeat("b", 100<<10) + `"`)
	case "multipart":
		body.Reset()
		form := multipart.NewWriter(body)
		form.WriteField("to", "b")
		form.Close()
		kind = form.FormDataContentType()
	}

	post := must(http.NewRequest(http.MethodPost, url, body))
	post.Header.Set("Content-Type", kind)
	if strings.Contains(protocol, "Expect") {
		post.Header.Set("Expect", "100-continue")
	}
	must(client.Do(post))
	select {}
}

// A wrappingListener puts code of the program between package http and the socket.
type wrappingListener struct{ net.Listener }

func (l wrappingListener) Accept() (net.Conn, error) {
	return wrappedConn{must(l.Listener.Accept())}, nil
}

type wrappedConn struct{ net.Conn }

func (c wrappedConn) Write(p []byte) (int, error) { return c.Conn.Write(p) }

func selfSigned() *tls.Config {
	key, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate := must(x509.CreateCertificate(nil, template, template, key.Public(), key))
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}}
}

func expect(holds bool) {
	if !holds {
		log.Fatal("the body has not arrived")
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Forwarded is a server of HTTP with one active copy. It prints its address.
package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"copies/forwarded/websocket"
)

var count atomic.Int64

func main() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Println(l.Addr())

	resume := make(chan struct{})
	http.HandleFunc("/add", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, count.Add(1)) })
	http.HandleFunc("/resume", func(http.ResponseWriter, *http.Request) { close(resume) })
	http.HandleFunc("/slow", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Println("begun")
		<-resume
		fmt.Fprint(w, "done")
	})
	http.HandleFunc("/export", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "first ")
		w.(http.Flusher).Flush()
		<-resume
		fmt.Fprint(w, "second")
	})

	http.HandleFunc("/follow", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "first ")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		fmt.Println("cancelled")
	})

	http.HandleFunc("/upload/{name}", func(w http.ResponseWriter, r *http.Request) {
		conn := hijack(w)
		defer conn.Close()
		fmt.Fprint(conn, r.FormValue("greeting"))
		fmt.Println(r.PathValue("name"), "has begun")

		var err error
		switch {
		case r.PathValue("name") == "spliced":
			file, _ := os.CreateTemp("", "upload")
			os.Remove(file.Name())
			_, err = io.Copy(file, conn)
		case r.FormValue("greeting") != "":
			_, err = io.ReadAll(conn)
		default:
			_, err = conn.Read(make([]byte, 1))
		}
		fmt.Println(r.PathValue("name"), "has ended, whole:", err == nil || err == io.EOF)
	})

	http.HandleFunc("/listen-on-unix", func(w http.ResponseWriter, _ *http.Request) {
		l, err := net.Listen("unix", fmt.Sprint("@forwarded-", os.Getpid()))
		if err != nil {
			panic(err)
		}
		fmt.Fprintln(w, l.Addr())
		w.(http.Flusher).Flush()
		conn, err := l.Accept()
		if err != nil {
			panic(err)
		}
		fmt.Println("unix has begun")
		_, err = io.ReadAll(conn)
		fmt.Println("unix has ended, whole:", err == nil)
	})

	http.HandleFunc("/lines", func(w http.ResponseWriter, _ *http.Request) {
		conn := hijack(w)
		defer conn.Close()
		fmt.Fprint(conn, "hello")
		fmt.Println("greeted")
		websocket.PrintLines(conn)
	})

	http.HandleFunc("/keep-alive", func(w http.ResponseWriter, _ *http.Request) {
		conn := hijack(w)
		defer conn.Close()
		conn.CloseWrite()
		conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 71 * time.Second, Interval: 7 * time.Second, Count: 3})
		io.Copy(io.Discard, conn)
	})
	http.HandleFunc("/abort", func(w http.ResponseWriter, _ *http.Request) {
		conn := hijack(w)
		conn.SetLinger(0)
		conn.Close()
	})

	s := &http.Server{Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	fmt.Fprintln(os.Stderr, s.Serve(l))
}

func hijack(w http.ResponseWriter) *net.TCPConn {
	conn, _, err := w.(http.Hijacker).Hijack()
	if err != nil {
		panic(err)
	}
	return conn.(*net.TCPConn)
}

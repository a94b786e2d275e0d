// A listener reaches a goroutine over a channel. That goroutine accepts a connection and answers.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func greet(listeners <-chan net.Listener) {
	for listener := range listeners {
		conn := must(listener.Accept())
		fmt.Fprintln(conn, "hello over", conn.LocalAddr().Network())
		conn.Close()
	}
}

func main() {
	listeners := make(chan net.Listener)
	go greet(listeners)

	for _, listener := range []net.Listener{must(net.Listen("unix", "socket")), must(net.Listen("tcp", "127.0.0.1:0"))} {
		listeners <- listener
		conn := must(net.Dial(listener.Addr().Network(), listener.Addr().String()))
		fmt.Printf("%s", must(io.ReadAll(conn)))
		listener.Close()
	}
}

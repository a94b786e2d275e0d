// Accepted connections go over a channel to workers that already run.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"
)

func serve(connections <-chan net.Conn) {
	for c := range connections {
		c.SetDeadline(time.Now().Add(time.Hour))
		line, _ := bufio.NewReader(c).ReadString('\n')
		io.WriteString(c, strings.ToUpper(line))
		c.Close()
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	connections := make(chan net.Conn)
	for range 3 {
		go serve(connections)
	}

	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	for i := range 6 {
		client := must(net.Dial("tcp", listener.Addr().String()))
		connections <- must(listener.Accept())
		fmt.Fprintln(client, "request", i)
		os.Stdout.Write(must(io.ReadAll(client)))
		client.Close()
	}
}

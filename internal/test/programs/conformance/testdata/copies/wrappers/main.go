// This server stores the connections of libraries, a cipher, and a service that has no variable.
package main

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"net"
	"strings"

	"example.com/frames"
	"google.golang.org/grpc"
)

type client struct {
	socket, pipe *frames.Conn
	stream       grpc.ServerStream
}

var clients = map[string]*client{}

type counter struct{ calls int }

func (c *counter) call() int {
	c.calls++
	return c.calls
}

func register(service interface{ call() int }) func() int { return service.call }

// A sink is a connection within memory.
type sink struct{ net.Conn }

func (*sink) Write(p []byte) (int, error) { return io.Discard.Write(p) }
func (*sink) LocalAddr() net.Addr         { return nil }

func main() {
	key := make([]byte, 32)
	rand.Read(key)
	block, _ := aes.NewCipher(key)
	sealer, _ := cipher.NewGCMWithRandomNonce(block)
	call := register(&counter{})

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
		verb, word, _ := strings.Cut(lines.Text(), " ")
		switch c := clients[word]; verb {
		case "enter":
			c = &client{frames.New(conn, "chat"), frames.New(&sink{}, ""), grpc.NewStream(conn)}
			clients[word] = c
			c.socket.Send(fmt.Sprint(c.stream.SendMsg(1), c.stream.Context().Err()), func() {})
		case "stall":
			c.socket.Send("stalled\n", func() { select {} })
		case "socket":
			protocol, err := c.socket.Protocol()
			fmt.Fprintf(conn, "%s, %v, %v, %v\n", protocol, err, c.socket.Send("late", func() {}), c.socket.Close())
		case "pipe":
			fmt.Fprintln(conn, c.pipe.Send("late", func() {}))
		case "stream":
			fmt.Fprintf(conn, "%v, %v, %v\n", c.stream.SendMsg(1), c.stream.Context().Err(), grpc.HasServer(c.stream))
		case "call":
			fmt.Fprintln(conn, call())
		case "seal":
			fmt.Fprintf(conn, "%x\n", sealer.Seal(nil, nil, []byte(word), nil))
		case "open":
			sealed, _ := hex.DecodeString(word)
			text, err := sealer.Open(nil, nil, sealed, nil)
			fmt.Fprintln(conn, string(text), err)
		}
	}
	select {}
}

// Package grpc stands for the framework. A stream leads to its server, and leaves its writes to another goroutine.
package grpc

import (
	"context"
	"log"
	"net"
	"os"
)

type ServerStream interface {
	Context() context.Context
	SendMsg(m any) error
}

type server struct {
	conn net.Conn
	log  *log.Logger
}

type serverStream struct {
	ctx    context.Context
	server *server
	queue  chan any
}

func NewStream(conn net.Conn) ServerStream {
	s := &serverStream{context.Background(), &server{conn, log.New(os.Stderr, "", 0)}, make(chan any)}
	go func() {
		for range s.queue {
		}
	}()
	return s
}

func (s *serverStream) Context() context.Context { return s.ctx }

func (s *serverStream) SendMsg(m any) error {
	s.queue <- m
	return nil
}

// HasServer reports whether the stream still leads to its server.
func HasServer(s ServerStream) bool { return s.(*serverStream).server != nil }

// Package grpc stands for the framework. The context of a call leads to its stream, and that to the server.
package grpc

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"sync"

	"google.golang.org/grpc/stats"
)

type Server struct {
	mu      sync.Mutex
	log     *log.Logger
	handler stats.Handler
}

type stream struct{ server *Server }

type streamKey struct{}

func StatsHandler(h stats.Handler) *Server {
	return &Server{handler: h, log: log.New(os.Stderr, "", 0)}
}

// Serve answers each line of a connection.
func (s *Server) Serve(conn net.Conn, call func(context.Context, string) string) {
	ctx := s.handler.TagConn(context.Background(), &stats.ConnTagInfo{})
	s.handler.HandleConn(ctx, &stats.ConnBegin{})
	defer s.handler.HandleConn(ctx, &stats.ConnEnd{})

	for lines := bufio.NewScanner(conn); lines.Scan(); {
		fmt.Fprintln(conn, call(context.WithValue(ctx, streamKey{}, &stream{s}), lines.Text()))
	}
}

func HasStream(ctx context.Context) bool { return ctx.Value(streamKey{}) != nil }

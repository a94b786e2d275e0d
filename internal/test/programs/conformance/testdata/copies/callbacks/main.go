// This server leaves the ends of its connections to callbacks, and keeps some values outside its state. With the argument
// "late", it registers a session only at its first lock.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	randv2 "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/gofiber/fiber/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

var state struct {
	sync.Mutex
	locks map[string]int // by session
	ended int
	calls []*call
}

type call struct{ ctx context.Context }

type sessionKey struct{}

type sessions struct{}

func (*sessions) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	session := fmt.Sprint(randv2.Uint64())
	if !slices.Contains(os.Args, "late") {
		state.Lock()
		defer state.Unlock()
		state.locks[session] = 0
	}
	return context.WithValue(ctx, sessionKey{}, session)
}

func (*sessions) HandleConn(ctx context.Context, event stats.ConnStats) {
	if _, isEnd := event.(*stats.ConnEnd); isEnd {
		state.Lock()
		defer state.Unlock()
		delete(state.locks, ctx.Value(sessionKey{}).(string))
		state.ended++
	}
}

var app fiber.App

var generators = map[string]interface{ Uint64() uint64 }{
	"fixed":  rand.New(rand.NewSource(1)),
	"pcg":    randv2.NewPCG(1, 2),
	"chacha": randv2.NewChaCha8([32]byte{}),
	"clock":  rand.New(rand.NewSource(time.Now().UnixNano())),
}

func answer(ctx context.Context, line string) string {
	if line == "hook" {
		closeWithHook()
	}

	state.Lock()
	defer state.Unlock()
	switch line {
	case "lock":
		state.locks[ctx.Value(sessionKey{}).(string)]++
	case "count":
		held := 0
		for _, n := range state.locks {
			held += n
		}
		return fmt.Sprint(held, " held, ", state.ended, " ended")
	case "keep":
		state.calls = append(state.calls, &call{ctx})
	case "kept":
		kept := state.calls[0].ctx
		return fmt.Sprint(kept.Value(sessionKey{}) != nil, grpc.HasStream(kept))
	case "warnings":
		fmt.Fprintln(os.Stderr, "no more warnings")
	case "set":
		app.State.Set("visits", 1)
	case "fixed", "pcg", "chacha", "clock":
		generators[line].Uint64()
	case "lazy":
		lazyGenerator().Uint64()
	}
	return "ok"
}

// closeWithHook makes one request to a server that counts its closed connections.
func closeWithHook() {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	defer server.Close()
	server.Config.ConnState = func(_ net.Conn, next http.ConnState) {
		if next == http.StateClosed {
			state.Lock()
			defer state.Unlock()
			state.ended++
		}
	}
	server.Start()
	server.Client().Get(server.URL)
}

func main() {
	state.locks = map[string]int{}
	app.State.Set("visits", 0)
	server := grpc.StatsHandler(&sessions{})

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go server.Serve(conn, answer)
	}
}

var lazyGenerator = sync.OnceValue(func() *rand.Rand { return rand.New(rand.NewSource(7)) })

// Command observed is the worker of ../gear with a server for its metrics and a tracer that is off.
// It prints the address of its metrics, and idles until its standard input ends.
//
//	observed worker URL
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/metrics"
	"github.com/distgear/distgear/tracing"
)

var hello = &distgear.Event[string, string]{Name: "hello", On: func(_ context.Context, _ *distgear.Run, s string) (string, error) { return "hello " + s, nil }}

// provider is a variable, so that the linker keeps the tracer's code.
var provider trace.TracerProvider

func main() {
	ctx := context.Background()
	n := must(distgear.Join(ctx, distgear.Config{Hub: os.Args[2], Handlers: []distgear.Handler{hello}, Tracer: tracing.New(provider)}))
	defer n.Leave(ctx)

	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := http.Server{Handler: metrics.Handler(n, metrics.Config{}), ReadHeaderTimeout: time.Minute}
	go server.Serve(listener)

	must(must(hello.Raise(ctx, n, "gear")).Wait(ctx))
	fmt.Printf("{\"URL\": \"http://%s\"}\n", listener.Addr())
	io.Copy(io.Discard, os.Stdin)
}

func must[T any](v T, err error) T {
	if err != nil {
		fmt.Printf("{\"Err\": %q}\n", err.Error())
		os.Exit(1)
	}
	return v
}

package tracing_test

import (
	"context"
	"fmt"
	"log"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/tracing"
)

func ExampleNew() {
	ctx := context.Background()
	exporter := tracetest.NewInMemoryExporter() // a real program would export by OTLP
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	defer func() { _ = provider.Shutdown(ctx) }()

	double := &distgear.Action[int, int]{
		Name: "double",
		Do:   func(_ context.Context, x int) (int, error) { return 2 * x, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Tracer: tracing.New(provider), Handlers: []distgear.Handler{double}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)
	if _, err := double.Call(ctx, n, distgear.Any(), 21); err != nil {
		log.Fatal(err)
	}

	if err := provider.ForceFlush(ctx); err != nil {
		log.Fatal(err)
	}
	for _, span := range exporter.GetSpans() {
		fmt.Println(span.SpanKind, span.Name)
	}
	// Output:
	// server action double
	// client call double
}

// Package tracing records the work of a node as OpenTelemetry spans: each event, plan, step,
// attempt, undo, call and task.
//
//	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
//	n, err := distgear.Join(ctx, distgear.Config{Tracer: tracing.New(provider)})
//
// The context of a handler contains its span, so the spans of other libraries become its children.
// docs/reference/hubs/traces.md lists the spans and their attributes.
//
// # Guarantees
//
// A trace follows commands and tasks to other nodes, and a durable run to its later owners. Steps
// that an owner only replays get no second span. Inputs and results are never recorded; the
// messages of errors are.
//
// # Failures
//
// A process that is killed loses the spans that it has not exported, so their children lack a
// parent. Spans end on the goroutine that receives a node's messages: use a batching processor,
// because one that exports synchronously holds the node up.
package tracing

import (
	"cmp"
	"context"
	"crypto/sha256"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/observe"
)

// New returns a tracer for [distgear.Config.Tracer]. Several nodes may share it. For a nil provider
// and for that of package noop it returns nil, which turns tracing off.
func New(provider trace.TracerProvider) distgear.Tracer {
	if _, off := provider.(noop.TracerProvider); off || provider == nil {
		return nil
	}
	return tracer{provider.Tracer("github.com/distgear/distgear", trace.WithInstrumentationVersion(distgear.Version))}
}

type tracer struct{ otel trace.Tracer }

// Current implements observe.Tracer.
func (tracer) Current(ctx context.Context) string { return format(trace.SpanContextFromContext(ctx)) }

// Start implements observe.Tracer.
func (t tracer) Start(info observe.SpanInfo) observe.Span {
	kind := kindOf(info.Operation)
	parent := parse(info.Parent).WithRemote(kind == trace.SpanKindServer || kind == trace.SpanKindConsumer)
	if !parent.IsValid() && info.Seed != "" {
		// Given a trace ID without a span ID, the SDK makes a root span of that trace.
		sum := sha256.Sum256([]byte(info.Seed))
		parent = trace.SpanContext{}.WithTraceID(trace.TraceID(sum[:16]))
	}

	ctx, _ := t.otel.Start(trace.ContextWithSpanContext(context.Background(), parent),
		string(info.Operation)+" "+validText(info.Name), trace.WithSpanKind(kind), trace.WithAttributes(attributes(&info)...))
	return span{ctx}
}

func kindOf(op observe.Operation) trace.SpanKind {
	switch op {
	case observe.Raise:
		return trace.SpanKindProducer
	case observe.Event, observe.Task:
		return trace.SpanKindConsumer
	case observe.Call, observe.Attempt:
		return trace.SpanKindClient
	case observe.Action:
		return trace.SpanKindServer
	default:
		return trace.SpanKindInternal
	}
}

func attributes(info *observe.SpanInfo) []attribute.KeyValue {
	all := make([]attribute.KeyValue, 0, 8)
	add := func(name, value string) { all = append(all, attribute.String("distgear."+name, validText(value))) }

	add("node", info.Node)
	info.Each(add)
	if info.Peer != "" {
		add("peer", info.Peer)
	}
	if info.Attempt != 0 {
		all = append(all, attribute.Int("distgear.attempt", info.Attempt))
	}
	if info.Undo {
		all = append(all, attribute.Bool("distgear.undo", true))
	}
	return all
}

// validText replaces invalid UTF-8, for which an OTLP exporter would drop its whole batch.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// span is an OpenTelemetry span, in a context that contains nothing else.
type span struct{ context.Context }

// Trace implements observe.Span.
func (s span) Trace() string { return format(trace.SpanContextFromContext(s.Context)) }

// End implements observe.Span.
func (s span) End(o observe.Outcome, message string) {
	inner := trace.SpanFromContext(s.Context)
	inner.SetAttributes(attribute.String("distgear.outcome", o.String()))
	if o != observe.OK && o != observe.Suspended {
		inner.SetStatus(codes.Error, cmp.Or(validText(message), o.String()))
	}
	inner.End()
}

// format returns a span context as the text that nodes pass on.
func format(c trace.SpanContext) string {
	return observe.JoinTrace("00-"+c.TraceID().String()+"-"+c.SpanID().String()+"-"+c.TraceFlags().String(), c.TraceState().String())
}

// parse is the inverse of format. A malformed part is zero in the result.
func parse(text string) trace.SpanContext {
	traceID, spanID, flags, state := observe.TraceFields(text)
	bits, _ := strconv.ParseUint(flags, 16, 8)

	c := trace.SpanContextConfig{TraceFlags: trace.TraceFlags(bits)}
	c.TraceID, _ = trace.TraceIDFromHex(traceID)
	c.SpanID, _ = trace.SpanIDFromHex(spanID)
	c.TraceState, _ = trace.ParseTraceState(state)
	return trace.NewSpanContext(c)
}

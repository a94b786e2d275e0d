package observe

import (
	"context"
	"slices"
	"strings"
)

// A Tracer records spans. Package tracing has the only one.
//
// Nodes and hubs pass a trace context on as text: the W3C traceparent and, after a space, the
// tracestate if there is one. The empty text means that there is no trace.
type Tracer interface {
	// Start begins a span. It may be called under the lock of a run, and so may the span's methods.
	Start(info SpanInfo) Span

	// Current returns the trace context of the span in ctx.
	Current(ctx context.Context) string
}

// A Span is an operation that is being traced.
type Span interface {
	// Trace returns the trace context that makes other spans children of this one.
	Trace() string

	// Value is context.Context.Value for a context that contains only this span.
	Value(key any) any

	// End ends the span. message describes a failure.
	End(o Outcome, message string)
}

// An Operation is what a span stands for, and the first word of its name.
type Operation string

// The operations; docs/reference/hubs/traces.md describes them.
const (
	Raise   Operation = "raise"
	Event   Operation = "event"
	Plan    Operation = "plan"
	Step    Operation = "step"
	Undo    Operation = "undo"
	Attempt Operation = "attempt"
	Call    Operation = "call"
	Action  Operation = "action"
	Task    Operation = "task"
)

// SpanInfo describes a span that begins. Fields that do not apply are zero.
type SpanInfo struct {
	Position
	Operation Operation
	Name      string // of the event, plan or action
	Parent    string // a trace context
	Seed      string // spans without a parent that have the same seed belong to one trace
	Node      string // that records the span
	Peer      string // the node at the other end of a command
	Attempt   int
}

// maxTraceContext limits a trace context, in bytes. It must fit into the name of a batch.
const maxTraceContext = 500

// JoinTrace returns the trace context for two HTTP headers, or "" if traceparent is not valid. It
// shortens a tracestate that is too long.
func JoinTrace(traceparent, tracestate string) string {
	fields := strings.SplitN(strings.TrimSpace(traceparent), "-", 5)
	if len(fields) < 4 || fields[0] == "ff" || fields[0] == "00" && len(fields) > 4 {
		return ""
	}
	for i, digits := range [...]int{2, 32, 16, 2} {
		isZeroID := digits > 2 && strings.Trim(fields[i], "0") == ""
		if len(fields[i]) != digits || strings.Trim(fields[i], "0123456789abcdef") != "" || isZeroID {
			return ""
		}
	}

	trace := "00-" + strings.Join(fields[1:4], "-")
	if room := maxTraceContext - len(trace) - 1; len(tracestate) > room {
		tracestate = shortenTraceState(tracestate, room)
	}
	if tracestate == "" || strings.ContainsFunc(tracestate, func(r rune) bool { return r < ' ' && r != '\t' || r > '~' }) {
		return trace
	}
	return trace + " " + tracestate
}

// shortenTraceState drops whole entries until a tracestate has at most room bytes. As W3C Trace
// Context prescribes, it drops long entries first, and then those at the end.
func shortenTraceState(state string, room int) string {
	const longEntry = 128

	var entries []string
	size := -1 // the first entry has no comma
	for entry := range strings.SplitSeq(state, ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries, size = append(entries, entry), size+1+len(entry)
		}
	}

	for _, above := range []int{longEntry, 0} {
		for i := len(entries) - 1; i >= 0 && size > room; i-- {
			if len(entries[i]) > above {
				size, entries[i] = size-1-len(entries[i]), ""
			}
		}
	}
	return strings.Join(slices.DeleteFunc(entries, func(entry string) bool { return entry == "" }), ",")
}

// TraceFields returns the parts of a trace context; the first three are hexadecimal. All are empty
// if the text does not have that form.
func TraceFields(trace string) (traceID, spanID, flags, state string) {
	parent, state, _ := strings.Cut(trace, " ")
	fields := strings.Split(parent, "-")
	if len(fields) != 4 {
		return "", "", "", ""
	}
	return fields[1], fields[2], fields[3], state
}

type incomingKey struct{}

// WithIncoming returns a context with the trace context of an HTTP request.
func WithIncoming(ctx context.Context, trace string) context.Context {
	return context.WithValue(ctx, incomingKey{}, trace)
}

// Outgoing returns the trace context for work that is begun under ctx: that of its span, or else
// that of its HTTP request. t may be nil.
func Outgoing(ctx context.Context, t Tracer) string {
	if t != nil {
		if trace := t.Current(ctx); trace != "" {
			return trace
		}
	}

	trace, _ := ctx.Value(incomingKey{}).(string)
	return trace
}

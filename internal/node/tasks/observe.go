package tasks

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// JoinTrace makes the attempts of the task part of the trace in ctx, if there is one. It comes
// before the job is submitted.
func (j *Job) JoinTrace(ctx context.Context, node *nodeapi.Node) {
	j.first.setTrace(observe.Outgoing(ctx, node.Tracer))
}

// traceContext returns the trace context in which the task was submitted.
func (j *Job) traceContext() string { return j.first.traceContext() }

func (a *Attempt) setTrace(trace string) {
	if trace != "" {
		a.trace = new(trace)
	}
}

func (a *Attempt) traceContext() string {
	if a.trace == nil {
		return ""
	}
	return *a.trace
}

// startSpan begins the span of the attempt, and puts it into the attempt's context.
func (a *Attempt) startSpan(node *nodeapi.Node) {
	id, _ := a.Value(runner.Key{}).(string)
	a.Scope = a.Scope.Start(id, observe.SpanInfo{Name: a.Kind, Parent: a.traceContext(), Node: node.Name, Peer: a.From, Attempt: int(a.Number)})
}

// observeEnd counts an attempt that has just ended, and ends its span.
func (a *Attempt) observeEnd(node *nodeapi.Node, rep *wire.Report, began time.Time) {
	if node.Meters.Enabled() && !isGivenBack(rep) {
		node.Meters.Tasks.Of(a.Kind).Record(observe.Outcome(rep.Outcome), began)
	}
	a.endSpan(rep)
}

func (a *Attempt) endSpan(rep *wire.Report) {
	if a.Scope != nil && a.Scope.Span != nil {
		a.Scope.Span.End(observe.Outcome(rep.Outcome), rep.Message())
	}
}

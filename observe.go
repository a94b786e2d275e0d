package distgear

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// The functions of this file are separate from their callers, whose stack frames are retained while
// a handler waits.

// A Tracer records the spans of a node; see [Config.Tracer]. Package tracing makes one for
// OpenTelemetry.
type Tracer = observe.Tracer

func (n *Node) newScope(op observe.Operation) *observe.Scope {
	return &observe.Scope{Operation: op, Logger: n.cfg.Logger, Tracer: n.cfg.Tracer, Node: n}
}

// countCommand counts a command of the offer's kind that has just ended.
func (n *Node) countCommand(o *offer, outcome wire.Outcome, began time.Time) {
	if n.api.Meters.Enabled() {
		o.meter.Record(observe.Outcome(outcome), began)
	}
}

// refuseCommand counts a command that must not start, and returns its report. o is nil if the node
// does not handle the kind.
func (n *Node) refuseCommand(o *offer, err error, flags uint8) wire.Report {
	switch {
	case !n.api.Meters.Enabled():
	case o == nil:
		n.api.Meters.Commands.Of(observe.OtherKinds).Count(observe.NeverRan)
	default:
		o.meter.Count(observe.NeverRan)
	}
	return fault.NeverRan(err, flags)
}

// startHandlerSpan begins the span of a command's handler, and puts it into ctx.
func (n *Node) startHandlerSpan(ctx *runner.Context, w *wire.Command, from cluster.NodeName) {
	ctx.Scope = ctx.Scope.Start(w.Key, observe.SpanInfo{
		Name: w.Kind, Parent: w.Trace, Node: string(n.name), Peer: string(from), Attempt: int(max(w.Attempt, 1)),
	})
}

// finishCommand counts a command whose handler has returned, ends its span, and returns its report.
func (n *Node) finishCommand(ctx *runner.Context, o *offer, began time.Time, out []byte, err error) wire.Report {
	rep := fault.ResultReport(ctx.Cancelled(), out, err, resultLimit(ctx.CommandKey))
	n.countCommand(o, rep.Outcome, began)
	endHandlerSpan(ctx, &rep)
	return withLastProgress(ctx, rep)
}

// endHandlerSpan ends the span in the context of a handler, if there is one.
func endHandlerSpan(ctx *runner.Context, rep *wire.Report) {
	if ctx.Scope != nil && ctx.Scope.Span != nil {
		ctx.Scope.Span.End(observe.Outcome(rep.Outcome), rep.Message())
	}
}

// serveLeaseTraced calls the handler of a durable run in a span. If the raiser had no trace, all
// owners derive the same one from the run's identity.
func (n *Node) serveLeaseTraced(ctx *runner.Context, l *durable.Lease, h Handler, c *Command) error {
	ctx.Scope = ctx.Scope.Start(l.ID, observe.SpanInfo{
		Name: l.Kind, Parent: l.Trace, Node: string(n.name), Attempt: int(l.Epoch),
		Seed: n.cfg.Cluster + " " + l.ID + " " + strconv.FormatUint(l.Number, 10),
	})

	_, _, err := serveRecovering(ctx, h, c)
	if errors.Is(err, fault.ErrSuspended) {
		ctx.Scope.Span.End(observe.Suspended, "")
	} else {
		rep := fault.ResultReport(ctx.Cancelled(), nil, err, MaxPayload)
		endHandlerSpan(ctx, &rep)
	}
	return err
}

// startCallerSpan begins the span of a call or of a raise, as a child of the span in ctx.
func (n *Node) startCallerSpan(ctx context.Context, op observe.Operation, kind, run string) observe.Span {
	return n.cfg.Tracer.Start(observe.SpanInfo{
		Operation: op, Name: kind, Parent: observe.Outgoing(ctx, n.cfg.Tracer), Node: string(n.name), Position: observe.Position{Run: run},
	})
}

// endCallerSpan ends a span with the error that its caller gets.
func endCallerSpan(span observe.Span, err error) {
	if err == nil {
		span.End(observe.OK, "")
		return
	}
	span.End(observe.Outcome(OutcomeOf(err)), err.Error())
}

// callContext is the context of a Call that has its span. No user code gets one.
type callContext struct {
	context.Context
	trace string
}

// callTraced is Call in a span.
func (a *Action[In, Out]) callTraced(ctx context.Context, n *Node, on Target, in In) (Out, error) {
	span := n.startCallerSpan(ctx, observe.Call, a.Name, "")
	out, err := a.Call(&callContext{ctx, span.Trace()}, n, on, in)
	endCallerSpan(span, err)
	return out, err
}

// traceOfCall returns the trace context of a Call, and reports whether the call has its span.
func traceOfCall(ctx context.Context) (trace string, ok bool) {
	if c, ok := ctx.(*callContext); ok {
		return c.trace, true
	}
	return "", false
}

package distgear

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/stepvalues"
	"github.com/distgear/distgear/record"
)

// serveInbound serves a command from another node and sends the report.
//
// Keep rarely used code out of this function and of Event.Serve. An event that waits needs about
// 3 000 B of stack with their frames, and above 3 168 B Go doubles the stack of each to 8 KiB.
// TestAWaitingEventHasASmallStack of bench shows that.
func (n *Node) serveInbound(in *transport.Inbound) {
	if isBuiltin(in.Kind) { // not counted in n.active: Leave does not wait for watchers
		n.serveInboundBuiltin(in)
		return
	}

	if isHubEvent(in.Kind) && in.FromConfined() {
		refuseHubEvent(in)
		return
	}

	// If the session has lapsed, this node's work may have moved to other nodes. A node that is
	// still joining has no session, and serves the plan of its NodeJoin event.
	//
	// The clock is read for each command. With one reading for each batch, a node that was frozen in
	// the middle of a batch would start commands after its session has lapsed.
	now := time.Now()
	if n.mustRefuseInbound(in, now) {
		in.Reply(lapsedReport())
		return
	}

	n.active.Begin()
	in.Progress.Source = in
	returned := false
	defer func() {
		if !returned { // the handler ended this goroutine
			n.reply(in, unreturnedReport(in.Context, recover()), nil)
		}
	}()

	rep, lent := n.serve(in.Context, &in.Command, cluster.NodeName(in.FromName()), now, mayLend)
	returned = true
	n.reply(in, rep, lent)
}

// unreturnedReport builds the report of a handler that did not return, or whose error panicked in
// its Error method. v is the result of recover: nil if the handler ended the goroutine.
func unreturnedReport(ctx *runner.Context, v any) wire.Report {
	rep := fault.FailureReport(ctx.Cancelled(), fault.Recovered(v, debug.Stack()))
	endHandlerSpan(ctx, &rep)
	return withLastProgress(ctx, rep)
}

// reply sends the report and releases the command. It is separate from serveInbound, whose stack
// frame is retained while the handler waits.
func (n *Node) reply(in *transport.Inbound, rep wire.Report, lent *sendBuffer) {
	rep = n.values.WithStoredResult(rep, "", cluster.NodeName(in.FromName()))
	if in.OneWay {
		n.noteDroppedSend(&rep)
	}
	in.Reply(rep)
	if lent != nil {
		if len(rep.Payload) > transport.MaxCopiedResult {
			lent.buf = nil // too large to be copied: the transport owns it now
		}
		lent.release()
	}

	in.Free()
	n.active.Done() // only after the report is sent: Leave waits for this
}

// serveInboundBuiltin is serveInbound for built-in kinds.
func (n *Node) serveInboundBuiltin(in *transport.Inbound) {
	if f := n.api.RawHandler(in.Kind); f != nil {
		f(in)
	} else {
		in.Reply(withholdValues(in, n.serveBuiltin(in.Context, &in.Command, cluster.NodeName(in.FromName()))))
	}
}

// serveFlags say how serve treats a command.
type serveFlags uint8

const (
	mayLend        serveFlags = 1 << iota // the report's payload may be in a pooled buffer, which the caller releases
	admitted                              // the command may start although the node drains
	reserved                              // the node has reserved the ID of the command's run
	hasLeave                              // the limits of the command's action allow it
	fromDurableRun                        // the command had an owner, which serveOnce has cleared
)

// serve runs one command on the calling goroutine. It returns the buffer that mayLend allows, if it
// has used one.
//
// The stack frames of serve and its callees are small on purpose: a waiting handler retains them.
func (n *Node) serve(ctx *runner.Context, w *wire.Command, from cluster.NodeName, now time.Time, how serveFlags) (wire.Report, *sendBuffer) {
	// A command of a durable run may have been served before, or come from a former owner.
	if w.Owner.Epoch != 0 {
		return n.serveOnce(ctx, w, from, now), nil
	}

	o := n.offers.Load().byKind[w.Kind]
	if w.NeedsReservation() && how&reserved == 0 && o != nil && o.event && !o.durable {
		return n.serveReserved(ctx, o, w, from, how), nil
	}
	if flags, err := n.checkAdmission(ctx, o, w, from, now, how); err != nil {
		return n.refuseCommand(o, err, flags), nil
	}

	if o.needsLeave(w) && how&hasLeave == 0 {
		return n.serveLimited(ctx, o, w, from, how)
	}

	hasChosenID := o.event && !o.durable && n.hasChosenID(w, how)
	if hasChosenID && n.isDurableRunsID(ctx, w.Key) {
		return n.refuseDurableRunsID(o, w), nil
	}

	o.inFlight.Add(1)
	defer o.inFlight.Add(-1) // the handler may end this goroutine
	if stepvalues.HasStoredInput(w) && isStep(w) {
		if flags, err := n.values.FetchInput(ctx, w); err != nil {
			return n.refuseCommand(o, err, flags), nil
		}
		now = time.Now()
	}
	if w.Run > 0 {
		ctx.SetDeadline(now.Add(durations.FromMillis(int64(w.Run))))
	}

	c := n.newCommand(ctx, o, w, from)
	c.fromDurableRun = how&fromDurableRun != 0
	c.isStored = c.fromDurableRun
	ctx.CommandKey, ctx.Scope = c.Key, o.scope
	if hasChosenID {
		ctx.CommandKey = n.markedKey(w)
	}
	if n.cfg.Tracer != nil {
		n.startHandlerSpan(ctx, w, from)
	}
	if how&mayLend != 0 {
		c.lender = o.plain
	}
	out, lent, err := serveRecovering(ctx, o.handler, c)
	return n.finishCommand(ctx, o, now, out, err), lent
}

// hasChosenID reports whether a command raises a run whose ID the raiser has chosen.
func (n *Node) hasChosenID(w *wire.Command, how serveFlags) bool {
	// A node without a hub reserves no IDs.
	return how&reserved != 0 || n.endpoint == nil && w.Flags == wire.Event && w.Key != "" && !n.runs.HasGenerated(w.Key)
}

// isDurableRunsID reports whether the ledger has a run with the ID of a run that is to begin here and is not durable.
// It asks only if a node handles a durable event. Without an answer it reports false: the event needs no hub.
func (n *Node) isDurableRunsID(ctx context.Context, id string) bool {
	const patience = time.Second

	var mayExist bool
	if s := n.session.Load(); s != nil {
		mayExist = n.api.LeaseValid() && s.View().HandlesAny(durableKindPrefix)
	} else {
		for _, o := range n.offers.Load().byKind {
			mayExist = mayExist || o.durable
		}
	}
	if !mayExist || n.runs.Remembers(record.RunID(id)) {
		return false
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	return n.durableRuns.HasID(ctx, id)
}

// refuseDurableRunsID returns the report for a raise with such an ID. During the deploy that makes the event durable,
// the raise may be a repeat. So it goes to a node that passes it to the ledger, which compares the two.
//
//go:noinline
func (n *Node) refuseDurableRunsID(o *offer, w *wire.Command) wire.Report {
	if s := n.session.Load(); s != nil {
		for _, m := range s.View().Handling(durableKindPrefix + w.Kind) {
			return (&runs.Detour{To: membership.PlaceOf(m)}).Report()
		}
	}
	return n.refuseCommand(o, fault.Conflict(w.Key), 0)
}

// markedKey returns the idempotency key of a run that is not durable and has a chosen ID. It is the key that the ledger
// would give the same work, so a repeat keeps it when the event becomes durable.
//
// It is separate from serve, whose stack frame is retained while the handler waits.
//
//go:noinline
func (n *Node) markedKey(w *wire.Command) string {
	input := n.api.SealingKey().HideSum(n.types.InputSum(w.Kind, w.Input), w.Key)
	return w.Key + ids.Mark(ids.WorkSum(proto.RunsExecutor, w.Kind, w.Ticket.Key(), input))
}

// serveOnce is serve for a command of a durable run. A large result is stored even if the owner is this node: the
// next owner may ask for the outcome from another, or claim it from the ledger.
func (n *Node) serveOnce(ctx *runner.Context, w *wire.Command, from cluster.NodeName, now time.Time) wire.Report {
	run := w.Key[:w.Owner.Run]
	return n.runs.Outcomes.ServeOnce(ctx, w, n.hubTime(now), func() wire.Report {
		rep, _ := n.serve(ctx, w, from, now, fromDurableRun)
		return n.values.WithStoredResult(rep, run, from)
	})
}

// serveReserved is serve for an event whose ID the raiser has chosen. If another node has the run,
// the report sends the raiser there. A draining node still answers for the runs that it has.
func (n *Node) serveReserved(ctx *runner.Context, o *offer, w *wire.Command, from cluster.NodeName, how serveFlags) wire.Report {
	// A rival that was killed holds the reservation up until the hub has declared it lost.
	patience := runs.PlacementGrace
	if s := n.session.Load(); s != nil {
		patience += s.TTL()
	}

	r, err := n.runs.Reserve(w.Kind, record.RunID(w.Key), how&admitted != 0 || !n.draining.Load(), patience)
	if err != nil {
		return n.refuseReservation(o, err)
	}
	defer r.Release() // a wrapping handler may not begin the run

	rep, _ := n.serve(ctx, w, from, time.Now(), admitted|reserved)
	return rep
}

// refuseReservation returns the report for an error of runs.Registry.Reserve.
func (n *Node) refuseReservation(o *offer, err error) wire.Report {
	if detour, ok := errors.AsType[*runs.Detour](err); ok {
		return detour.Report()
	}
	if errors.Is(err, ErrLeft) {
		return n.refuseCommand(o, err, fault.Refused)
	}
	return n.refuseCommand(o, err, 0)
}

// checkAdmission returns an error, and the flags for its report, if a command must not start.
func (n *Node) checkAdmission(ctx *runner.Context, o *offer, w *wire.Command, from cluster.NodeName, now time.Time, how serveFlags) (flags uint8, err error) {
	switch {
	case o == nil:
		return 0, fmt.Errorf("%w: it does not handle %q", ErrNoNode, w.Kind)
	case n.draining.Load() && how&admitted == 0 && w.Flags&wire.Undo == 0 && !(from == n.name && isStep(w)):
		return fault.Refused, ErrLeft
	case w.Start != 0 && n.hubTime(now).UnixMilli() > w.Start:
		return 0, ErrQueueTimeout
	case ctx.Cancelled() != nil:
		return fault.Cancelled, ErrCancelled
	}
	return 0, nil
}

// isStep reports whether a command is a step of a plan. A leaving node admits its own steps, to
// finish the runs that it drives. The keys of steps contain slashes, which the ID of a raised run
// cannot.
func isStep(w *wire.Command) bool { return isStepKey(w.Key) }

func isStepKey(key string) bool { return strings.Contains(key, "/") }

// resultLimit returns how large the result of the command with a key may be, in bytes.
func resultLimit(key string) int {
	if isStepKey(key) {
		return broker.MaxObject
	}
	return MaxPayload
}

var commandPool = sync.Pool{New: func() any { return new(Command) }}

// newCommand returns a pooled Command for w.
func (n *Node) newCommand(ctx *runner.Context, o *offer, w *wire.Command, from cluster.NodeName) *Command {
	if o.event {
		ctx.Progress.Finish() // only actions have progress
	}

	c := commandPool.Get().(*Command)
	*c = Command{
		Kind:    w.Kind,
		Key:     wire.KeyOf(w),
		Undo:    w.Flags&wire.Undo != 0,
		Attempt: int(max(w.Attempt, 1)),
		From:    from,
		Input:   w.Input,
		node:    n,
		ctx:     ctx,
		nested:  w.Flags&wire.Nested != 0,
		raised:  w.Flags&wire.Event != 0,
		direct:  o.direct,

		hasTicket: w.Ticket.Name() != "",
		limitKey:  w.Ticket.Key(),
	}
	return c
}

// serveRecovering calls h.Serve, turns a panic into an error (S18), and recycles c. It does not
// return if the handler ends the goroutine, so callers must defer whatever has to follow.
func serveRecovering(ctx context.Context, h Handler, c *Command) (out []byte, lent *sendBuffer, err error) {
	direct := c.direct
	defer func() {
		if v := recover(); v != nil {
			out, err = nil, fault.Recovered(v, debug.Stack())
		}
		if !direct { // otherwise the Event has recycled c
			lent = c.lent
			recycleCommand(c)
		}
	}()

	out, err = h.Serve(ctx, c)
	return out, nil, err
}

// recycleCommand returns a command that is no longer referenced to the pool.
func recycleCommand(c *Command) {
	*c = Command{}
	commandPool.Put(c)
}

// isBuiltin reports whether kind is reserved for the library's own requests between nodes.
func isBuiltin(kind string) bool { return kind == "" || kind[0] == '_' }

// serveBuiltin runs the handler of a built-in kind.
func (n *Node) serveBuiltin(ctx *runner.Context, w *wire.Command, from cluster.NodeName) wire.Report {
	f := n.builtin[w.Kind]
	if f == nil {
		return fault.NeverRan(fmt.Errorf("%w: it does not handle %q", ErrNoNode, w.Kind), 0)
	}

	ctx.Builtin.Store(true)
	out, err := f(ctx, from, w)
	return fault.ResultReport(ctx.Cancelled(), out, err, MaxPayload)
}

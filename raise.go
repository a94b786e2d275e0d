package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// Raise raises the event and returns a future of its result. The run is on n if n handles the
// event, and otherwise on a node that does: the least loaded or, with an [ID], one determined by
// the ID. A run that has the ID already stays where it is. Raise returns once the event is sent; an
// error means that it was not sent. The future's error is a [*RemoteError] if the handler failed,
// and wraps [ErrUnknown] if the handling node was lost.
//
// A durable event is raised in the ledger, and Raise returns once it is stored there. The first
// node that can handle it will. The handling nodes announce that an event is durable, so e itself
// need not have Durable set. [ErrUnknown] means that the ledger has not responded: raise the event
// again with the same [ID]. [ErrOverloaded] means that the hub has no space for the run, and
// [ErrInvalid] that it could not be stored at all: see [Config.Dir]. If n leaves
// a cluster, the run continues, and the future's error wraps both ErrUnknown and [ErrLeft]: use
// [Event.Find] on another node. For the deploy that makes an event durable, see [ID].
//
// While n leaves, the event goes to another node that handles it. If there is none, n still runs it
// for its running work, and [Node.Leave] waits for the run. Running work is a handler, action or task
// on n, and must pass its own ctx or one derived from it. Other callers then get [ErrLeft], and for
// any [Delay] of an event that is not durable. In a cluster the hub takes a durable event from every
// caller, and keeps it for the next node; n runs it only while running work, other than the handler
// of a durable event, waits for the future.
func (e *Event[In, Out]) Raise(ctx context.Context, n *Node, in In, opts ...RaiseOption) (*Future[Out], error) {
	o, err := parseRaiseOptions(opts)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, e.Name, err)
	}
	if err := fault.NotSent(ctx, e.Name); err != nil {
		return nil, err
	}

	if n.api.IsGuarded(ctx) {
		return e.raiseOnce(ctx, n, in, o.id, opts)
	}
	if err := n.api.BeforeEffect(ctx); err != nil {
		return nil, err
	}

	b, err := codec.Append(make([]byte, 0, initialPayloadCap), in)
	if err != nil {
		return nil, fmt.Errorf("%w: input of %s: %w", ErrInvalid, e.Name, err)
	}
	if len(b) > MaxPayload && !e.Durable && !n.isDurable(e.Name) {
		return nil, fault.InputTooLarge(e.Name, len(b))
	}
	if len(b) > broker.MaxObject {
		return nil, fault.InputAbove(broker.MaxObject, e.Name, len(b))
	}

	if e.Durable || n.isDurable(e.Name) {
		o.setValueSums(b, in)
		b = e.markInput(n, in, b)
	} else if e.On == nil { // otherwise In is the handler's type
		b = codec.MarkUntyped(b, in, MaxPayload)
	}

	r := &pendingRaise[Out]{node: n, kind: e.Name, fromRunningWork: n.isRunningWork(ctx)}
	r.done = make(chan struct{})
	r.id = record.RunID(o.id)
	if o.id == "" {
		r.id = n.runs.NewID()
	}

	if n.cfg.Tracer == nil {
		o.trace = observe.Outgoing(ctx, nil)
		return e.raiseEncoded(ctx, n, r, b, o)
	}

	raising := n.startCallerSpan(ctx, observe.Raise, e.Name, string(r.id))
	o.trace = raising.Trace()
	f, err := e.raiseEncoded(ctx, n, r, b, o)
	endCallerSpan(raising, err)
	return f, err
}

// raiseEncoded sends a run with the encoded input b to the ledger, or to a node.
func (e *Event[In, Out]) raiseEncoded(ctx context.Context, n *Node, r *pendingRaise[Out], b []byte, o raiseOptions) (*Future[Out], error) {
	if e.Durable || n.isDurable(e.Name) {
		if err := cmp.Or(n.checkDurableRaise(e.Name), n.api.RequireStorage("event", e.Name)); err != nil {
			return nil, err
		}

		if n.endpoint == nil && n.refusesCaller(ctx) { // the run could only be here
			return nil, ErrLeft
		}

		if o.id != "" && o.raising.Signal == "" && o.raising.Debounce.Key == "" {
			if at, ok := n.runs.FindPredecessor(ctx, e.Name, r.id); ok {
				if f, err := e.awaitPredecessor(ctx, n, at, b, o); f != nil || err != nil {
					return f, err
				}
			}
		}

		r.reportWaitersOf(ctx)
		err := n.durableRuns.Raise(ctx, o.runSpec(e.Name, e.Version, r.id, b), r)
		kind := e.Name
		if errors.Is(err, ErrConflict) && len(e.Formerly) > 0 { // the ID may be that of a run from before the rename
			if stored, bad := n.durableRuns.Inspect(ctx, string(r.id)); bad == nil && slices.Contains(e.Formerly, stored.Kind) {
				kind = stored.Kind
				err = n.durableRuns.Raise(ctx, o.runSpec(kind, e.Version, r.id, b), r)
			}
		}
		if errors.Is(err, ErrConflict) && o.raising.Signal == "" {
			if stored, ok := n.finder().DurableInput(ctx, kind, o.key, r.id); ok && n.types.SameAsStored(ctx, kind, e.inputType(), stored, b) {
				return e.Find(ctx, n, r.id)
			}
		}
		if err != nil {
			return nil, err
		}
		return &cmp.Or(r.sharedWith, r).Future, nil
	}

	if o.workflow != "" {
		return nil, fmt.Errorf("%w: %s is for durable events, and %s is not known to be one: set Durable", ErrInvalid, o.workflow, e.Name)
	}

	if err := n.api.CheckPlain(e.Name); err != nil && len(b) > 0 {
		return nil, err
	}

	c := wire.Command{Kind: e.Name, Key: string(r.id), Flags: wire.Event, Input: b, Run: durations.RunLimit(e.Timeout), Trace: o.trace}
	c.Ticket = wire.NewTicket("", o.key)
	if o.id != "" && n.endpoint != nil {
		c.Start = wire.StartReserved
	}
	release, err := e.reserveID(ctx, n, b, o)
	if err != nil {
		return nil, err
	}
	if o.delay > 0 {
		return e.raiseDelayed(n, r, &c, o, release)
	}
	if err := r.send(&c); err != nil {
		return nil, err
	}
	return &r.Future, nil
}

// awaitPredecessor repeats the raise of a run that a node has begun before the event became durable. It waits for the
// run's end, because the caller of a durable event relies on a nil error. It returns neither a future nor an error if the
// run is lost with its node: the caller then raises it in the ledger.
func (e *Event[In, Out]) awaitPredecessor(ctx context.Context, n *Node, at membership.Place, b []byte, o raiseOptions) (*Future[Out], error) {
	if len(b) > MaxPayload { // that run cannot have such an input
		return nil, fault.Conflict(o.id)
	}
	if err := n.api.CheckPlain(e.Name); err != nil && len(b) > 0 {
		return nil, err
	}

	r := &pendingRaise[Out]{node: n, kind: e.Name, fromRunningWork: n.isRunningWork(ctx)}
	r.done, r.id = make(chan struct{}), record.RunID(o.id)
	c := wire.Command{Kind: e.Name, Key: o.id, Flags: wire.Event, Input: b, Trace: o.trace, Ticket: wire.NewTicket("", o.key), Start: wire.StartReserved}
	if err := r.sendTo(at, &c); err != nil {
		return nil, err
	}

	select {
	case <-r.done:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: node %s has begun run %s before %s became durable, and has not ended it: raise it again with the same ID: %w",
			ErrUnknown, at.Node, o.id, e.Name, context.Cause(ctx))
	}

	switch outcome := OutcomeOf(r.err); {
	case outcome == NeverRan && errors.Is(r.err, ErrConflict):
		return nil, r.err
	case outcome == NeverRan, outcome == Unknown:
		return nil, nil
	}
	return &r.Future, nil
}

// Find returns a future of the durable run with the given ID, whichever node raised it. It returns
// [ErrNoRun] if there is no such run. A run is known for [Event.Retain] after its end.
//
// The ID may also be that of a raise with [Debounce]. The future then has the ID of the run that the raise has joined.
func (e *Event[In, Out]) Find(ctx context.Context, n *Node, id record.RunID) (*Future[Out], error) {
	r := &pendingRaise[Out]{node: n, kind: e.Name}
	r.done, r.id = make(chan struct{}), id
	r.reportWaitersOf(ctx)
	if err := n.durableRuns.WatchOutcome(ctx, string(id), r); err != nil {
		return nil, err
	}
	return &r.Future, nil
}

// delayedRun identifies a run that is not durable while the raising node holds it back.
type delayedRun struct{ event, id string }

// delayedWork is what the ID of a delayedRun stands for.
type delayedWork struct {
	key   string
	input []byte
}

// reserveID returns ErrConflict if n holds back a raise of e with the same ID and another input or key,
// which no handling node knows of yet. The first delayed raise of an ID reserves it until release
// is called. For any other raise, release does nothing.
func (e *Event[In, Out]) reserveID(ctx context.Context, n *Node, in []byte, o raiseOptions) (release func(), err error) {
	if o.id == "" {
		return releaseNothing, nil
	}

	key := delayedRun{e.Name, o.id}
	held, found := n.delayedInputs.Load(key)
	if !found && o.delay > 0 {
		if held, found = n.delayedInputs.LoadOrStore(key, delayedWork{o.key, in}); !found {
			return func() { n.delayedInputs.Delete(key) }, nil
		}
	}

	if was, ok := held.(delayedWork); ok && (was.key != o.key || !n.types.SameInput(ctx, e.Name, e.inputType(), was.input, in)) {
		return nil, fault.Conflict(o.id)
	}
	return releaseNothing, nil
}

// releaseNothing is not a literal because that would allocate in a generic method.
func releaseNothing() {}

// raiseDelayed sends c after o.delay. If the node leaves first, the future fails with ErrLeft. It
// calls release once it no longer holds c.
func (e *Event[In, Out]) raiseDelayed(n *Node, r *pendingRaise[Out], c *wire.Command, o raiseOptions, release func()) (_ *Future[Out], err error) {
	defer func() {
		if err != nil {
			release()
		}
	}()

	if n.active.Closed() || n.draining.Load() && !r.fromRunningWork {
		return nil, ErrLeft
	}
	if !n.placement.Known(e.Name) {
		return nil, fmt.Errorf("%w: no node handles %q", ErrNoNode, e.Name)
	}
	if n.api.ShortLived {
		return nil, fmt.Errorf("%w: %s is not durable, so its delayed run would be lost when this command ends", ErrInvalid, e.Name)
	}

	var awaited firstWaiter
	if r.fromRunningWork {
		awaited = make(firstWaiter, 1) // keeps the signal until the raise is due
		r.waiters = awaited
	}

	started := n.goRaise(func() {
		err := ErrLeft
		if n.awaitDue(e.Name, o.delay, awaited) {
			err = r.send(c)
		}

		release()
		if err != nil {
			n.noteDroppedRaise()
			var none Out
			r.resolve(none, err)
		}
	})
	if !started {
		return nil, ErrLeft
	}
	return &r.Future, nil
}

// firstWaiter is a waiterCounter that has an element once a caller has waited.
type firstWaiter chan struct{}

func (w firstWaiter) addChannelWaiter() { w.addWaiters(+1) }

func (w firstWaiter) addWaiters(int) {
	select {
	case w <- struct{}{}:
	default:
	}
}

// awaitDue waits until a delayed raise is to be sent, and reports false if the node stops first.
// awaited is nil unless running work has raised the event.
func (n *Node) awaitDue(kind string, delay time.Duration, awaited firstWaiter) bool {
	t := time.NewTimer(delay)
	defer t.Stop()
	select {
	case <-t.C:
	case <-n.stop:
		return false
	}

	if awaited == nil || !n.draining.Load() {
		return true
	}
	if _, err := n.placement.FindEvent(kind, "", false); !errors.Is(err, ErrLeft) {
		return true
	}

	// Only this node could run the event. Handlers that raise their own next run would keep it
	// from leaving, so it takes only a run that a caller waits for.
	select {
	case <-awaited:
		return true
	case <-n.stop:
		return false
	}
}

// pendingRaise is the raiser's side of a run: it sends the command, receives the report and
// resolves the future.
type pendingRaise[Out any] struct {
	Future[Out]
	node     *Node
	kind     string
	at       membership.Place // the node that handles the run
	reported atomic.Bool      // the final report has arrived

	fromRunningWork bool // see Node.isRunningWork
	isOfDurableRun  bool // the handler of a durable run has made the future

	sharedWith *pendingRaise[Out] // see Share; nil for most

	sent     *wire.Command // kept for resending; nil if no other node can get the run
	detours  uint8         // how often a node has named another one that has the run
	graceEnd time.Time     // when resending stops; zero until a node refuses the command

	misfits []transport.ID // the nodes whose types the input does not fit
}

// reportWaitersOf has the future of a durable run report its waiters to the node's client for such
// runs, if Leave would wait for the caller with ctx.
func (r *pendingRaise[Out]) reportWaitersOf(ctx context.Context) {
	r.isOfDurableRun = runner.HasHolder(ctx)
	if r.node.endpoint != nil && r.node.holdsLeave(ctx) {
		r.waiters = &durableWaiters{r.node.durableRuns, string(r.id), r.kind, runner.CommandOf(ctx)}
	}
}

// durableWaiters is the waiterCounter of a durable run's future that running work has made.
type durableWaiters struct {
	client   *durable.Client
	id, kind string
	command  *runner.Context // of that work
}

func (w *durableWaiters) addWaiters(delta int) { w.client.AddWaiters(w.id, w.kind, delta) }

func (w *durableWaiters) addChannelWaiter() { w.client.AddWaitingCommand(w.id, w.kind, w.command) }

// RunEnded implements durable.OutcomeReceiver.
func (r *pendingRaise[Out]) RunEnded(node string, rep wire.Report) {
	r.at.Node = cluster.NodeName(node)
	r.Report(rep)
}

// Share implements durable.FutureSharer. Two raises share a future only if both report their waiters to Leave, or
// neither does.
func (r *pendingRaise[Out]) Share(earlier durable.OutcomeReceiver) bool {
	if other, ok := earlier.(*pendingRaise[Out]); ok && (r.waiters == nil) == (other.waiters == nil) && r.isOfDurableRun == other.isOfDurableRun {
		r.sharedWith = other
	}
	return r.sharedWith != nil
}

// RunJoined implements durable.JoinReceiver.
func (r *pendingRaise[Out]) RunJoined(id string) {
	r.id = record.RunID(id)
	if w, ok := r.waiters.(*durableWaiters); ok {
		w.id = id
	}
}

// SetInstance implements durable.InstanceReceiver.
func (r *pendingRaise[Out]) SetInstance(run durable.Instance) { r.instance = run }

// IsDurable implements durable.Caller.
func (r *pendingRaise[Out]) IsDurable() bool { return r.isOfDurableRun }

// StopWaiting implements durable.Caller.
func (r *pendingRaise[Out]) StopWaiting(why error) {
	var none Out
	r.resolve(none, why)
}

// NodeLeft implements durable.OutcomeReceiver.
func (r *pendingRaise[Out]) NodeLeft() {
	var none Out
	r.resolve(none, fmt.Errorf("%w: stopped waiting for run %s of %s: %w", ErrUnknown, r.id, r.kind, ErrLeft))
}

// Report implements transport.Receiver.
func (r *pendingRaise[Out]) Report(rep wire.Report) {
	if to, ok := runs.DetourOf(&rep); ok && r.followDetour(to) {
		return
	}

	if fault.IsMisfit(&rep) && !slices.Contains(r.misfits, r.at.Life) {
		r.misfits = append(r.misfits, r.at.Life)
	}

	err := reportError(rep, r.at.Node, r.kind)
	if rep.Outcome == wire.NeverRan && !r.reported.Load() && r.scheduleResend(err) || r.reported.Swap(true) {
		return
	}

	wasRefused := rep.Outcome == wire.NeverRan && rep.Error != nil && rep.Error.Flags&fault.Refused != 0
	if wasRefused && r.at.Life != 0 { // a durable run is not sent to a node
		r.node.noteDroppedRaise()
	}

	r.sent = nil // the future must not keep the input alive
	var out Out
	if err == nil {
		decoded, change := codec.Of[Out]{}.Read(rep.Payload)
		if err = change.Refusal(); err == nil {
			out = decoded
		} else {
			err = fmt.Errorf("%w: result of %s from %s: %w", ErrInvalid, r.kind, r.at.Node, err)
		}
	}
	r.resolve(out, err)
}

// send chooses the handling node and sends c to it.
func (r *pendingRaise[Out]) send(c *wire.Command) error {
	if r.node.left.Load() {
		return ErrLeft
	}

	id := ""
	if c.NeedsReservation() {
		id = c.Key
	}

	// A draining node still answers every caller for the runs that it has.
	n := r.node
	lastResort := r.fromRunningWork && !n.active.Closed() || id != "" && n.draining.Load() && n.runs.Has(r.id)
	at, err := n.placement.FindEvent(c.Kind, id, lastResort)
	if err != nil {
		return err
	}
	if slices.Contains(r.misfits, at.Life) {
		if other, found := n.placement.FindOther(membership.Target{}, c.Kind, r.misfits); found {
			at = other
		}
	}
	return r.sendTo(at, c)
}

// sendTo sends c to a node. After nil, the report may arrive at any moment and change r.
func (r *pendingRaise[Out]) sendTo(at membership.Place, c *wire.Command) error {
	n := r.node
	if r.at = at; at.Life != n.id || c.NeedsReservation() {
		r.sent = c
	}
	if at.Life == n.id {
		n.startLocal(c, r, r.fromRunningWork)
		return nil
	}

	if r.fromRunningWork && n.draining.Load() {
		n.awaitRefusal(r.done)
	}
	_, err := n.startCommand(at, c, 0, r)
	return err
}

// maxDetours is how many detours a raise follows. Each leads to the run, or to a node that goes first
// among those that reserve the ID at the same time.
const maxDetours = 64

// followDetour sends the command to the node that has its run, and reports whether it has.
func (r *pendingRaise[Out]) followDetour(to membership.Place) bool {
	if r.sent == nil || r.reported.Load() || r.detours == maxDetours {
		return false
	}
	r.detours++
	return r.sendTo(to, r.sent) == nil
}

// scheduleResend sends the command again shortly if it never ran because its node is leaving or
// gone, and the grace period (S14) is not over. If it returns false, err is final.
func (r *pendingRaise[Out]) scheduleResend(err error) bool {
	if r.sent == nil || r.node.draining.Load() && !r.fromRunningWork || !r.node.targetMayReturn(Any(), r.kind, err) {
		return false
	}

	now := time.Now()
	if r.graceEnd.IsZero() {
		r.graceEnd = now.Add(runs.PlacementGrace)
	}
	if now.After(r.graceEnd) {
		return false
	}

	held := r.fromRunningWork && r.node.active.Hold() // the raiser may have returned
	time.AfterFunc(runs.PlacementRetry, func() {
		if held {
			defer r.node.active.Done()
		}
		if err := r.send(r.sent); err != nil && !r.scheduleResend(err) {
			r.node.noteDroppedRaise()
			var none Out
			r.resolve(none, err)
		}
	})
	return true
}

package distgear

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/runs/durable"

	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/runner"
	"github.com/distgear/distgear/internal/runs"

	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/internal/transport/wire"
	"github.com/distgear/distgear/record"
)

// An Event is a named occurrence that is raised once and handled by one node. The same value is the
// handler on that node and the typed handle on the node that raises it.
//
// An Event must not be modified after first use.
type Event[In, Out any] struct {
	// Name is the kind by which the event is raised. See [Handler.Kind].
	Name string

	// Durable makes runs survive the loss of nodes: once raised, a run is driven to its end. It is
	// enough to set it on the nodes that handle the event; see [Event.Raise]. If the node is alone,
	// no run outlives the process.
	Durable bool

	// On handles the event: it builds plans and executes them with [Run.Do]. ctx ends when the run
	// is cancelled or Timeout has passed; a rollback continues regardless.
	//
	// If the event is durable, On is called again from the beginning when another node takes the
	// run over, and after the run was suspended. It must then build the same plans. Take times and
	// random numbers from [Run.Now] and [Run.Rand], and all else that may vary from the results of
	// steps.
	On func(ctx context.Context, r *Run, in In) (Out, error)

	// Timeout limits a run, not counting its rollback. Zero means no limit.
	Timeout time.Duration

	// Version is the version of On. Increase it by one when On is to build different plans, and use
	// [Run.Version] in On to recognize the runs that an earlier version began.
	Version int
}

// Kind returns e.Name. It implements [Handler].
func (e *Event[In, Out]) Kind() string { return e.Name }

// event returns e. The method is promoted to handlers that embed an Event, so comparing its result
// with the handler distinguishes them from a bare Event.
func (e *Event[In, Out]) event() Handler { return e }

// validate checks the fields of an event that a node is to handle.
func (e *Event[In, Out]) validate() error {
	if e.On == nil {
		return errors.New("an event needs On")
	}
	if e.Timeout < 0 {
		return errors.New("its Timeout must not be negative")
	}
	if e.Version < 0 {
		return errors.New("its Version must not be negative")
	}
	return nil
}

// checkTypes returns an error if inputs cannot be decoded or results cannot be encoded.
func (e *Event[In, Out]) checkTypes() error {
	return fault.BadTypes(codec.For[In]().DecodeFault(), codec.For[Out]().EncodeFault())
}

func (e *Event[In, Out]) durable() bool { return e.Durable }

// Serve executes a run of the event or, if c.Undo is set, rolls one back. c must come from a node.
// Serve implements [Handler].
func (e *Event[In, Out]) Serve(ctx context.Context, c *Command) ([]byte, error) {
	n := c.node
	if n == nil {
		return nil, fmt.Errorf("%w: event %s was served outside of a node", ErrInvalid, e.Name)
	}
	if e.Durable && c.lease == nil {
		return n.forwardToLedger(ctx, c)
	}

	key, undo, input := c.Key, c.Undo, c.Input
	if _, limited := c.ctx.Deadline(); !limited && e.Timeout > 0 && !undo {
		// The raiser did not know the event's timeout.
		c.ctx.SetDeadline(c.startTime().Add(e.Timeout))
	}
	durableCtx := c.ctx
	if c.lease == nil { // the run is not durable
		durableCtx = nil
	}

	r, existing, err := c.beginRun(e.Name, e.Version, inputComparer[In]{})
	if c.direct { // otherwise a wrapping handler owns c until it returns
		recycleCommand(c) // early, since many runs may wait below for a long time
	}

	switch {
	case undo:
		return nil, n.runs.Unwind(ctx, key)
	case err != nil:
		return nil, err
	case existing != nil: // raised again under the same ID
		return existing.Wait(ctx)
	}
	return e.executeRun(ctx, r, input, durableCtx)
}

// beginRun registers the run of c, or returns the existing run with the same ID. For an undo it
// does nothing. It is separate from Serve, whose stack frame is retained while the handler waits.
func (c *Command) beginRun(event string, version int, compare runs.InputComparer) (r *Run, existing *runs.Run, err error) {
	if c.Undo {
		return nil, nil, nil
	}

	r = &Run{node: c.node}
	existing, err = c.node.runs.Begin(&r.inner, runs.Invocation{
		Event:         event,
		Version:       version,
		Key:           c.Key,
		Attempt:       c.Attempt,
		Nested:        c.nested,
		Input:         c.Input,
		Compare:       compare,
		Ctx:           c.ctx,
		InputBorrowed: c.From != c.node.name,
		Lease:         c.lease,
	})
	return r, existing, err
}

// executeRun calls the handler of a new run and records the run's end. durableCtx is the context of
// a durable run, whose journal stores the handler's result or error; for other runs it is nil.
func (e *Event[In, Out]) executeRun(ctx context.Context, r *Run, input []byte, durableCtx *runner.Context) (b []byte, err error) {
	in, err := e.decodeInput(r, input)
	if err != nil {
		return r.node.runs.End(&r.inner, nil, err)
	}

	out, err := e.callHandler(ctx, r, in)
	if err == nil {
		b, err = encodeResult(e.Name, out)
	}

	if durableCtx != nil && err == nil && len(b) > r.node.durableRuns.MaxResult() {
		// The journal could not store the result, so the run would never end.
		b, err = nil, fault.ServedTooLarge(len(b), r.node.durableRuns.MaxResult())
	}
	if durableCtx != nil && err != nil {
		_, err = fault.Stopped(durableCtx.Cancelled(), err)
	}

	return r.node.runs.End(&r.inner, b, err)
}

// decodeInput decodes the input of a run. For NodeJoin it also records in r which node is joining.
func (e *Event[In, Out]) decodeInput(r *Run, input []byte) (In, error) {
	in, err := codec.Of[In]{}.New(input)
	if err != nil {
		return in, fault.Unread[In]("event", e.Name, input, err)
	}

	if e.Name == NodeJoin {
		if m, ok := any(in).(cluster.Member); ok {
			r.inner.JoiningNode = &m.Name
		}
	}
	return in, nil
}

// callHandler calls On. If On panics or ends its goroutine, callHandler ends the run first, and
// then lets the panic or exit continue up to the node.
func (e *Event[In, Out]) callHandler(ctx context.Context, r *Run, in In) (out Out, err error) {
	normal := false
	defer func() {
		if !normal {
			v := recover()
			if v == nil { // runtime.Goexit
				r.node.runs.HandlerPanicked(&r.inner, fault.Recovered(nil, debug.Stack()).Error())
				return
			}
			r.node.runs.HandlerPanicked(&r.inner, fmt.Sprint(v))
			panic(v)
		}
	}()

	out, err = e.On(ctx, r, in)
	normal = true
	return out, err
}

// A RaiseOption is an option of [Event.Raise] and [Node.ForkRun]: [Delay] or [ID].
type RaiseOption interface{ apply(*raiseOptions) }

type raiseOptions struct {
	delay time.Duration
	id    string
}

type (
	delayOption time.Duration
	idOption    string
)

func (d delayOption) apply(r *raiseOptions) { r.delay = time.Duration(d) }
func (d idOption) apply(r *raiseOptions)    { r.id = string(d) }

// Delay postpones the event by d. Until then the hub holds a durable event. Any other event is held
// by the raising node, and is lost with that node.
func Delay(d time.Duration) RaiseOption { return delayOption(d) }

// ID sets the ID of the run: at most 200 bytes, without slashes or spaces.
//
// Raising the event again with the same ID and an input of equal value returns the same run. This
// holds while the handling node remembers the run or, if it is durable, for a day. A different
// input fails with [ErrConflict].
func ID(id string) RaiseOption { return idOption(id) }

// A Future is a handle on the result of a run. It is safe for concurrent use.
type Future[T any] struct {
	id   record.RunID
	done chan struct{}
	once sync.Once
	out  T
	err  error
}

// ID returns the ID of the run.
func (f *Future[T]) ID() record.RunID { return f.id }

// Done returns a channel that is closed when the run has an outcome, which may be [Unknown].
func (f *Future[T]) Done() <-chan struct{} { return f.done }

// Wait waits for the run's result. If ctx ends first, Wait returns the cause of ctx, and the run
// continues.
func (f *Future[T]) Wait(ctx context.Context) (T, error) {
	// A result that is ready wins over a context that has ended.
	select {
	case <-f.done:
		return f.out, f.err
	default:
	}

	select {
	case <-f.done:
		return f.out, f.err
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}

// resolve sets the outcome. Only the first call has an effect.
func (f *Future[T]) resolve(out T, err error) {
	f.once.Do(func() {
		f.out, f.err = out, err
		close(f.done)
	})
}

// pendingRaise is the raiser's side of a run: it sends the command, receives the report and
// resolves the future.
type pendingRaise[Out any] struct {
	Future[Out]
	node     *Node
	kind     string
	at       membership.Place // the node that handles the run
	reported atomic.Bool      // the final report has arrived

	sent     *wire.Command // kept for resending; nil if this node or the ledger has the run
	named    bool          // the raiser chose the ID, which then determines the handling node
	graceEnd time.Time     // when resending stops; zero until a node refuses the command
}

// RunEnded implements durable.OutcomeReceiver.
func (r *pendingRaise[Out]) RunEnded(node string, rep wire.Report) {
	r.at.Node = cluster.NodeName(node)
	r.Report(rep)
}

// Report implements transport.Receiver.
func (r *pendingRaise[Out]) Report(rep wire.Report) {
	err := reportError(rep, r.at.Node, r.kind)
	if rep.Outcome == wire.NeverRan && !r.reported.Load() && r.scheduleResend(err) || r.reported.Swap(true) {
		return
	}

	r.sent = nil // the future must not keep the input alive
	var out Out
	if err == nil {
		if out, err = (codec.Of[Out]{}).New(rep.Payload); err != nil {
			err = fmt.Errorf("%w: result of %s from %s: %w", ErrInvalid, r.kind, r.at.Node, err)
		}
	}
	r.resolve(out, err)
}

// Raise raises the event and returns a future of its result. The run is on n if n handles the
// event, and otherwise on a node that does: the least loaded or, with an [ID], one determined by
// the ID. Raise returns once the event is sent; an error means that it was not sent. The future's
// error is a [*RemoteError] if the handler failed, and wraps [ErrUnknown] if the handling node was
// lost.
//
// A durable event is raised in the ledger, and Raise returns once it is stored there. The first
// node that can handle it will. The handling nodes announce that an event is durable, so e itself
// need not have Durable set. [ErrUnknown] means that the ledger has not answered: raise the event
// again with the same [ID].
func (e *Event[In, Out]) Raise(ctx context.Context, n *Node, in In, opts ...RaiseOption) (*Future[Out], error) {
	var o raiseOptions
	for _, opt := range opts {
		opt.apply(&o)
	}
	if err := errors.Join(durable.ValidateOptions(o.id, o.delay), context.Cause(ctx)); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, e.Name, err)
	}

	b, err := codec.Append(make([]byte, 0, initialPayloadCap), in)
	if err != nil {
		return nil, fmt.Errorf("%w: input of %s: %w", ErrInvalid, e.Name, err)
	}
	if len(b) > MaxPayload {
		return nil, fault.TooLarge(e.Name, len(b))
	}

	r := &pendingRaise[Out]{node: n, kind: e.Name}
	r.done = make(chan struct{})
	r.id = record.RunID(o.id)
	if o.id == "" {
		r.id = n.runs.NewID()
	}

	if e.Durable || n.isDurable(e.Name) {
		n.warnIfHubInMemory()
		err := n.durableRuns.Raise(ctx, &durable.RunSpec{ID: string(r.id), Kind: e.Name, Input: b, Delay: o.delay}, r)
		if errors.Is(err, ErrConflict) && raisedWithSameInput[In](ctx, n, e.Name, r.id, b) {
			return e.Find(ctx, n, r.id)
		}
		if err != nil {
			return nil, err
		}
		return &r.Future, nil
	}

	c := wire.Command{Kind: e.Name, Key: string(r.id), Flags: wire.Event, Input: b, Run: span.Run(e.Timeout)}
	if o.delay > 0 {
		return e.raiseDelayed(n, r, &c, o)
	}
	if err := r.send(&c, o.id != ""); err != nil {
		return nil, err
	}
	return &r.Future, nil
}

// Find returns a future of the durable run with the given ID, whichever node raised it. It returns
// [ErrNoRun] if there is no such run. A run is known for a day after its end.
func (e *Event[In, Out]) Find(ctx context.Context, n *Node, id record.RunID) (*Future[Out], error) {
	r := &pendingRaise[Out]{node: n, kind: e.Name}
	r.done, r.id = make(chan struct{}), id
	if err := n.durableRuns.WatchOutcome(ctx, string(id), r); err != nil {
		return nil, err
	}
	return &r.Future, nil
}

// raiseDelayed sends c after o.delay. If the node leaves first, the future fails with ErrLeft.
func (e *Event[In, Out]) raiseDelayed(n *Node, r *pendingRaise[Out], c *wire.Command, o raiseOptions) (*Future[Out], error) {
	if n.left.Load() {
		return nil, ErrLeft
	}
	if !n.placement.Known(e.Name) {
		return nil, fmt.Errorf("%w: nobody handles %q", ErrNoNode, e.Name)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leaving {
		return nil, ErrLeft
	}

	n.delayedRaises.Go(func() {
		t := time.NewTimer(o.delay)
		defer t.Stop()

		var none Out
		select {
		case <-t.C:
			if err := r.send(c, o.id != ""); err != nil {
				r.resolve(none, err)
			}
		case <-n.stop:
			r.resolve(none, ErrLeft)
		}
	})
	return &r.Future, nil
}

// send chooses the handling node and sends c to it.
func (r *pendingRaise[Out]) send(c *wire.Command, named bool) (err error) {
	if r.node.left.Load() {
		return ErrLeft
	}

	id := ""
	if named {
		id = c.Key
	}
	if r.at, err = r.node.placement.FindEvent(c.Kind, id); err != nil {
		return err
	}

	if r.at.Life != r.node.id {
		r.sent, r.named = c, named
	}
	_, err = r.node.startCommand(r.at, c, 0, r)
	return err
}

// scheduleResend sends the command again shortly if it never ran because its node is leaving or
// gone, and the grace period (S14) is not over. If it returns false, err is final.
func (r *pendingRaise[Out]) scheduleResend(err error) bool {
	if r.sent == nil || !r.node.targetMayReturn(Any(), r.kind, err) {
		return false
	}

	now := time.Now()
	if r.graceEnd.IsZero() {
		r.graceEnd = now.Add(runs.PlacementGrace)
	}
	if now.After(r.graceEnd) {
		return false
	}

	time.AfterFunc(runs.PlacementRetry, func() {
		if err := r.send(r.sent, r.named); err != nil && !r.scheduleResend(err) {
			var none Out
			r.resolve(none, err)
		}
	})
	return true
}

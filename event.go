package distgear

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/runs"
)

// An Event is a named occurrence that is raised once and handled by one node. The same value is the
// handler on that node and the typed handle on the node that raises it.
//
// An Event must not be modified after first use.
type Event[In, Out any] struct {
	// Name is the kind by which the event is raised. See [Handler.Kind].
	Name string

	// Formerly lists earlier names of the event. A node also serves the runs and schedules that were stored or are
	// raised under them. Such a run keeps its name, and Limits count for each name separately. Nil means none.
	Formerly []string

	// SharesName is as [Action.SharesName].
	SharesName bool

	// Durable makes runs survive the loss of nodes: once raised, a run is driven to its end. It is
	// enough to set it on the nodes that handle the event; see [Event.Raise]. If the node is alone
	// and has no [Config.Dir], no run outlives the process.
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
	//
	// Increase it also when In gets a field that On must not miss: no handler of a lower version
	// begins a durable run that [Event.Raise] has raised.
	Version int

	// Retain is how long the hub keeps a durable run that has ended OK: its result and journal, and its [ID],
	// which cannot run again meanwhile. Zero means a day. A run that is a step of another is kept at least as
	// long as that one. The value of the nodes that handle the event counts, for the runs that end from then on.
	Retain time.Duration

	// RetainFailed is Retain for a run that has failed or was cancelled, so that an operator can still find
	// and retry it. Zero means that a failed run stays until it is retried or deleted. A run that was cancelled or
	// terminated, and a child, then stay for seven days, or for Retain if that is longer.
	RetainFailed time.Duration

	// Limits bound the runs of a durable event over the whole cluster. A run that has to wait is on no node, and its
	// Timeout has not begun. Rate counts the runs that begin. Concurrency counts a run from its beginning to its
	// end: through all its rounds, and also while it sleeps, waits or is parked. A run that descends from one of the
	// same event works in that run's place, and does not count for Concurrency, nor for the KeyConcurrency of their key.
	Limits Limits

	// Rollback makes a durable run undo itself when On returns an error, as after a cancellation or its Timeout.
	// Its finished plans with [Plan.Rollback], and so the steps of [Action.Run], are then undone, the last one first,
	// back to the last [Step.Pivot] that is OK. The run ends after that.
	Rollback bool

	// KeepEffects lets a run fail, time out or be cancelled although it leaves steps whose Undo was never called. With
	// Rollback, these are the steps of plans without [Plan.Rollback].
	//
	// False means that such a durable run is parked, until an operator rolls it back or keeps its effects. That does not
	// apply to the steps up to a pivot that is OK, to earlier rounds, or to a child that its parent undoes. A run that is
	// not durable cannot be parked, and logs an error. The error of a run always names the steps that were not undone,
	// and says whether the run has had earlier rounds, whose steps stay done.
	KeepEffects bool
}

// Kind returns e.Name. It implements [Handler].
func (e *Event[In, Out]) Kind() string { return e.Name }

// FormerKinds returns e.Formerly. See [Handler].
func (e *Event[In, Out]) FormerKinds() []string { return e.Formerly }

// nameOfRun returns the name under which the run of c is known.
func (e *Event[In, Out]) nameOfRun(c *Command) string {
	if slices.Contains(e.Formerly, c.Kind) {
		return c.Kind
	}
	return e.Name
}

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
	if e.Retain < 0 || e.RetainFailed < 0 {
		return errors.New("its Retain and RetainFailed must not be negative")
	}
	if e.Version < 0 {
		return errors.New("its Version must not be negative")
	}
	if e.Rollback && !e.Durable {
		return errors.New("its Rollback needs Durable: otherwise put the steps into one plan with Rollback")
	}
	if e.Limits != (Limits{}) && !e.Durable {
		return errors.Join(errors.New("its Limits need Durable: the hub keeps the runs that wait"), e.Limits.check())
	}
	return e.Limits.check()
}

// checkTypes returns an error if inputs cannot be decoded or results cannot be encoded.
func (e *Event[In, Out]) checkTypes() error {
	return fault.BadTypes(codec.For[In]().DecodeFault(), codec.For[Out]().EncodeFault())
}

func (e *Event[In, Out]) durable() bool { return e.Durable }

func (e *Event[In, Out]) retention() runlog.Retention {
	return runlog.Retention{OK: durations.Millis(e.Retain), Failed: durations.Millis(e.RetainFailed)}
}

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
	if isHubEvent(e.Name) && !c.Undo { // the hub sends its own record of the member, which has more fields
		c.Input = codec.AsCallers(c.Input)
	}
	if c.lease == nil && !c.Undo {
		if err := e.checkNestedInput(c); err != nil {
			return nil, err
		}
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

	r, existing, err := c.beginRun(e.nameOfRun(c), e.Version, codec.Comparer[In]{})
	if c.direct { // otherwise a wrapping handler owns c until it returns
		recycleCommand(c) // early, since many runs may wait below for a long time
	}

	switch {
	case undo:
		return n.runs.Unwind(ctx, key, input)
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
		LimitKey:      c.limitKey,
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

	if e.Rollback {
		r.inner.RollBackOnFailure()
	}
	if e.KeepEffects {
		r.inner.KeepEffectsOnFailure()
	}
	out, err := e.callHandler(ctx, r, in)
	if err == nil {
		b, err = encodeResult(e.Name, out)
	} else if durableCtx != nil {
		r.inner.ParkIfDoubtful(err)
		var next *runs.Continuation
		if next, err = e.continuation(r, err); next != nil {
			return r.node.runs.Continue(next)
		}
	}

	if durableCtx != nil && err == nil && len(b) > broker.MaxObject {
		// The journal could not store the result, so the run would never end.
		b, err = nil, fault.ResultTooLarge(len(b), broker.MaxObject)
	}
	if durableCtx != nil && err != nil {
		_, err = fault.WrapStopped(durableCtx.Cancelled(), err)
	}

	return r.node.runs.End(&r.inner, b, err)
}

// decodeInput decodes the input of a run. For NodeJoin it also records in r which node is joining.
func (e *Event[In, Out]) decodeInput(r *Run, input []byte) (In, error) {
	in, change := codec.Of[In]{}.Read(input)
	if change != nil || codec.IsCallers(input) {
		if err := e.acceptInput(r, input, change); err != nil {
			return in, err
		}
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

	if e.Limits.Rate != 0 || r.inner.Key() != "" {
		r.reportStart()
	}
	out, err = e.On(ctx, r, in)
	normal = true
	return out, err
}

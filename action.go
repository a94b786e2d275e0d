package distgear

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/fault"

	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/runner"
	"github.com/distgear/distgear/internal/runs/plan"

	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/internal/transport/wire"
)

const (
	defaultTimeout = 30 * time.Second
	defaultQueue   = 10 * time.Second
)

// Action is a named function that nodes offer, and its inverse. The same value
// is the handler where it runs and the handle where it is called. Fields must
// not change once it is in use; the value must not be copied then.
type Action[In, Out any] struct {
	Name string // its kind
	// Do does it. Its context ends at Timeout, or when it is cancelled.
	Do func(context.Context, In) (Out, error)
	// Undo undoes what Do did, or may have done: it must accept that there is
	// nothing to undo, and to be called again. Nil means nothing to compensate.
	Undo func(context.Context, Did[In, Out]) error
	// Idempotent: doing it twice is doing it once. What its node does not finish, because
	// it restarts, dies or loses its session, is done again, there or on another node,
	// without counting for Retries: an action that upgrades its own node and restarts it
	// needs only this. It is so for calls, steps and tasks; with the third node that is lost
	// the outcome is unknown, for the action may be what ends them. Without Idempotent an
	// unknown outcome is never tried again, and a dirty failure neither.
	Idempotent bool
	Timeout    time.Duration // per attempt, once started, in ms (rounded up) on another node; zero means 30s, and 49 days are the most
	Queue      time.Duration // an attempt that has not started by then never will; zero means 10s
	Retries    int           // further attempts after a failure; zero means none

	coding codec.Pair[In, Out]
}

// Did is what an Undo is told.
type Did[In, Out any] struct {
	In      In
	Out     Out              // the zero value unless Outcome is OK
	Outcome Outcome          // OK, FailedDirty or Unknown
	Err     error            // what Do reported; nil when OK
	Key     string           // of the step; the same that KeyOf told Do, but for its end
	Node    cluster.NodeName // where Do ran
}

// Kind implements Handler.
func (a *Action[In, Out]) Kind() string { return a.Name }

func (a *Action[In, Out]) valid() error {
	if a.Do == nil {
		return errors.New("an action needs Do")
	}
	return a.limits()
}

// unfit returns why inputs or results cannot travel.
func (a *Action[In, Out]) unfit() error {
	k := a.coding.Get()
	return fault.BadTypes(k.In.DecodeFault(), k.Out.EncodeFault())
}

// limits finds what is wrong with the times and the number of attempts.
func (a *Action[In, Out]) limits() error {
	if uint64(a.Timeout) <= uint64(span.Most32) && a.Queue >= 0 && a.Retries >= 0 { // nearly always
		return nil
	}
	var retries error
	if a.Retries < 0 {
		retries = fmt.Errorf("its Retries %d are negative", a.Retries)
	}
	return errors.Join(span.Fault("its Timeout", a.Timeout, span.Most32), span.Fault("its Queue", a.Queue, math.MaxInt64), retries)
}

// Serve implements Handler.
func (a *Action[In, Out]) Serve(ctx context.Context, c *Command) ([]byte, error) {
	if c.raised {
		err := fmt.Errorf("%w: %q is an action, not an event: call it, or make it a step of an event's plan", ErrNoNode, a.Name)
		return nil, fault.Marked(err, fault.Mark{NeverRan: true, Permanent: true})
	}
	if c.Undo {
		return nil, a.serveUndo(ctx, c)
	}
	k := a.coding.Get()
	in, err := k.In.New(c.Input)
	if err != nil {
		return nil, fault.Unread[In]("action", a.Name, c.Input, err)
	}
	out, err := a.Do(ctx, in)
	if err != nil {
		return nil, err
	}
	if c.lender != Handler(a) {
		b, err := k.Out.Append(nil, out)
		return b, fault.BadOutput(a.Name, err)
	}
	c.lent = getSending()
	c.lent.buf, err = k.Out.Append(c.lent.buf[:0], out)
	return c.lent.buf, fault.BadOutput(a.Name, err)
}

// usualPayload is the first space of a payload, in bytes: many need no more.
const usualPayload = 32

func encodeResult[Out any](kind string, out Out) ([]byte, error) {
	b, err := codec.Append(make([]byte, 0, usualPayload), out)
	return b, fault.BadOutput(kind, err)
}

func (a *Action[In, Out]) serveUndo(ctx context.Context, c *Command) error {
	u, err := wire.ParseUndo(c.Input)
	if err != nil {
		return fmt.Errorf("%w: undo of %s: %w", ErrInvalid, a.Name, err)
	}
	if a.Undo == nil {
		return fmt.Errorf("%w: %s has no undo on this node", ErrInvalid, a.Name)
	}
	d := Did[In, Out]{Outcome: Outcome(u.Outcome), Key: c.Key, Node: cluster.NodeName(u.Node)}
	if err := codec.Decode(u.In, &d.In); err != nil {
		return fmt.Errorf("%w: input of %s: %w", ErrInvalid, a.Name, err)
	}
	if u.Outcome == wire.OK {
		if err := codec.Decode(u.Out, &d.Out); err != nil {
			return fmt.Errorf("%w: result of %s: %w", ErrInvalid, a.Name, err)
		}
	} else if u.Message != "" {
		d.Err = errors.New(u.Message)
	}
	return a.Undo(ctx, d)
}

// Call runs the action at a target and waits. When ctx ends first the command
// is cancelled and the error wraps ErrUnknown and the cause. Failures that a
// node reported are a *RemoteError; OutcomeOf tells what is known. Attempts
// after the first follow Retries and Idempotent. A member that is gone is
// waited for as in a plan: 5 s, or until ctx ends; then the call never ran.
//
// On the same node, values that nobody could change behind the other's back
// are handed over as they are; all others, and with Config.EncodeAll these too,
// are encoded and decoded as on the way to another node.
func (a *Action[In, Out]) Call(ctx context.Context, n *Node, on Target, in In) (Out, error) {
	if err := ctx.Err(); err != nil {
		var none Out
		return none, fmt.Errorf("%w: %w", ErrInvalid, context.Cause(ctx))
	}
	// Frames are small, and what they share is in t: a handler that waits keeps
	// them.
	t := try{on: on.to}
	if err := t.place(n, a.Name); err != nil {
		return a.again(ctx, n, &t, in, err)
	}
	if t.at.Life == n.id && a.coding.Get().Copies && !n.cfg.EncodeAll {
		if o := n.offers.Load().m[a.Name]; o != nil && o.plain == Handler(a) && !n.draining.Load() {
			out, err := a.callHere(ctx, n, o, in)
			if err != nil && a.Retries > 0 {
				t.r.Over = true
				return a.again(ctx, n, &t, in, err)
			}
			return out, err
		}
	}
	if err := a.ask(ctx, n, &t, in, 1); err != nil {
		return a.again(ctx, n, &t, in, err)
	}
	return a.decode(t.r.Payload, t.at)
}

// try is a call that is being made.
type try struct {
	on membership.Target
	at membership.Place // where the attempt is
	r  wire.Report      // what came of it
}

// place says where the next attempt goes.
func (t *try) place(n *Node, kind string) (err error) {
	if n.left.Load() {
		return ErrLeft
	}
	t.at, err = n.where.Find(t.on, kind, "", t.at.Life)
	return err
}

// ask makes one attempt. Nil means that it was OK.
func (a *Action[In, Out]) ask(ctx context.Context, n *Node, t *try, in In, attempt uint32) error {
	s, err := a.command(n, in, attempt)
	if err != nil {
		return err
	}
	if t.at.Life == n.id {
		s.c.Input = append([]byte(nil), s.buf...) // the command may outlive this call
	}
	lost := span.Sum(or(a.Queue, defaultQueue), or(a.Timeout, defaultTimeout), wire.LostMargin)
	if err := n.ask(ctx, &t.at, s, lost, &t.r); err != nil {
		return err
	}
	if t.r.Outcome != wire.OK {
		return reportError(t.r, t.at.Node, a.Name)
	}
	return nil
}

// command is the command of an attempt.
func (a *Action[In, Out]) command(n *Node, in In, attempt uint32) (s *sending, err error) {
	if err := a.limits(); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, a.Name, err)
	}
	s = getSending()
	if s.buf, err = a.coding.Get().In.Append(s.buf[:0], in); err != nil || len(s.buf) > MaxPayload {
		n := len(s.buf)
		s.put()
		return nil, fault.BadInput(a.Name, n, err)
	}
	s.c = wire.Command{
		Kind: a.Name, Attempt: attempt, Run: span.Millis32(or(a.Timeout, defaultTimeout)), Input: s.buf,
		Start: span.At(n.hubTime(time.Now()).Add(or(a.Queue, defaultQueue))),
	}
	return s, nil
}

func (a *Action[In, Out]) decode(b []byte, at membership.Place) (Out, error) {
	out, err := a.coding.Get().Out.New(b)
	if err != nil {
		return out, fault.BadResult(a.Name, at.Node, err)
	}
	return out, nil
}

// again makes further attempts after one that failed with err, as far as the
// policy goes.
func (a *Action[In, Out]) again(ctx context.Context, n *Node, t *try, in In, err error) (out Out, _ error) {
	policy := plan.Policy{Retries: a.Retries, Idempotent: a.Idempotent}
	var until time.Time
	lost := 0
	for attempt := 1; ; attempt++ {
		if n.waitsFor(ctx, Target{t.on}, a.Name, err, &until) {
			attempt-- // it never began
		} else if ctx.Err() == nil && a.Idempotent && t.unfinished(err) && lost+1 < fault.MaxLosses {
			lost++
			attempt-- // its node did not finish it
			until = time.Time{}
		} else {
			if ctx.Err() != nil || a.Retries == 0 || n.left.Load() {
				return out, err
			}
			next, wait := policy.Next(t.last(err, attempt), rand.Float64())
			if next != plan.Again {
				return out, err
			}
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return out, err
			}
		}
		t.r = wire.Report{}
		if err = t.place(n, a.Name); err != nil {
			continue
		}
		if err = a.ask(ctx, n, t, in, uint32(attempt+lost+1)); err == nil {
			return a.decode(t.r.Payload, t.at)
		}
	}
}

// unfinished reports whether the attempt ended because its node did: that one died, or
// stopped it because its session lapsed.
func (t *try) unfinished(err error) bool {
	if e, ok := errors.AsType[*RemoteError](err); ok {
		return e.Outcome == FailedDirty && e.trace.Has(fault.Cancelled)
	}
	return t.r.Outcome == wire.Unknown && t.r.Over
}

// last tells the policy about the attempt, which failed.
func (t *try) last(err error, attempt int) plan.LastAttempt {
	l := plan.LastAttempt{Outcome: plan.Outcome(OutcomeOf(err)), Movable: t.on.Name == "", Attempt: attempt}
	if e, ok := errors.AsType[*RemoteError](err); ok {
		l.Permanent, l.After = e.trace.Has(fault.Permanent), e.trace.Wish()
	} else {
		l.Permanent = errors.Is(err, ErrInvalid) // found here: an input that cannot be sent stays so
	}
	l.SameNode = l.Outcome == plan.Unknown && !t.r.Over
	return l
}

// Send hands a command over and does not ask what became of it: it runs at
// most once. It blocks while the node is too far behind.
func (a *Action[In, Out]) Send(ctx context.Context, n *Node, on Target, in In) error {
	if err := a.limits(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrInvalid, a.Name, err)
	}
	t := try{on: on.to}
	if err := t.place(n, a.Name); err != nil {
		return err
	}
	at, s := t.at, getSending()
	defer s.put()
	var err error
	if s.buf, err = a.coding.Get().In.Append(s.buf[:0], in); err != nil || len(s.buf) > MaxPayload {
		return fault.BadInput(a.Name, len(s.buf), err)
	}
	s.c = wire.Command{Kind: a.Name, Run: span.Millis32(or(a.Timeout, defaultTimeout)), Input: s.buf}
	if at.Life == n.id {
		s.c.Input = append([]byte(nil), s.buf...)
		_, err = n.start(at, &s.c, 0, nobody{})
		return err
	}
	if err := n.end.Send(ctx, at.Life, &s.c); err != nil {
		return at.Error(err)
	}
	return nil
}

type nobody struct{}

// Report implements link.Receiver.
func (nobody) Report(wire.Report) {}

// call is a call to this very node with values as they are.
type call[In, Out any] struct {
	runner.Context
	a    *Action[In, Out]
	n    *Node
	o    *offer
	in   In
	out  Out
	rep  wire.Report
	done chan struct{} // 1: the caller may be gone
}

func (a *Action[In, Out]) callHere(ctx context.Context, n *Node, o *offer, in In) (Out, error) {
	done, _ := n.replies.Get().(chan struct{})
	if done == nil {
		done = make(chan struct{}, 1)
	}
	c := &call[In, Out]{a: a, n: n, o: o, in: in, done: done}
	c.SetDeadline(time.Now().Add(or(a.Timeout, defaultTimeout)))
	n.active.Begin()
	o.inFlight.Add(1)
	n.pool.Go(c)
	if ctx.Done() == nil {
		<-done
	} else {
		select {
		case <-done:
		case <-ctx.Done():
			c.Cancel(context.Canceled)
			var none Out
			return none, gaveUp(ctx, a.Name, n.name)
		}
	}
	n.replies.Put(done)
	if c.rep.Outcome != wire.OK {
		return c.out, reportError(c.rep, n.name, a.Name)
	}
	return c.out, nil
}

// Run implements runner.Task.
func (c *call[In, Out]) Run() {
	defer c.end()
	out, err := c.a.Do(c, c.in)
	if err != nil {
		c.rep = fault.Failed(c.Cancelled(), err)
		return
	}
	c.out, c.rep = out, wire.Report{Outcome: wire.OK, Over: true}
}

// end wakes the caller. It is deferred: Do may have panicked, or ended its goroutine.
func (c *call[In, Out]) end() {
	if v := recover(); v != nil || !c.rep.Over { //nolint:revive // end is what is deferred
		c.rep = fault.Failed(c.Cancelled(), fault.Recovered(v, debug.Stack()))
	}
	c.o.inFlight.Add(-1)
	c.n.active.Done()
	c.done <- struct{}{}
}

// sending is a reusable space for a command on its way out.
type sending struct {
	c   wire.Command
	buf []byte
}

var sendings = sync.Pool{New: func() any { return new(sending) }}

func getSending() *sending { return sendings.Get().(*sending) }

func (s *sending) put() {
	s.c = wire.Command{}
	if cap(s.buf) <= 64<<10 { // a rare giant is not kept
		sendings.Put(s)
	}
}

func or(d, zero time.Duration) time.Duration {
	if d == 0 {
		return zero
	}
	return d
}

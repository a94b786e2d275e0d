package distgear

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/heartbeat"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// Call runs the action on the target and waits for its result.
//
// A failure that a node reported is a [*RemoteError]; [OutcomeOf] classifies any error. Failed
// attempts are retried as Retries, Backoff and Idempotent allow. If the target is a member that is gone,
// Call waits for it as a plan does, for 5s or until ctx ends; after that the call never ran. If ctx
// ends during an attempt, the command is cancelled and the error wraps [ErrUnknown] and the cause
// of ctx.
//
// While n leaves, it still runs the action for its own handlers, actions and tasks if no other node
// can. It recognizes them by ctx, which must be theirs or derived from it.
//
// On the same node, values that share no mutable memory are passed as they are, unless
// [Config.EncodeAll] is set. All other values are encoded and decoded as between nodes.
func (a *Action[In, Out]) Call(ctx context.Context, n *Node, on Target, in In) (Out, error) {
	if err := fault.NotSent(ctx, a.Name); err != nil {
		var none Out
		return none, err
	}

	if err := n.api.BeforeChange(ctx, "Action.Call", useActionRun); err != nil {
		var none Out
		return none, err
	}

	if _, traced := traceOfCall(ctx); n.cfg.Tracer != nil && !traced {
		return a.callTraced(ctx, n, on, in)
	}

	// The functions below share their state through call. That keeps their stack frames small,
	// which matters because a waiting handler retains them.
	call := callState{target: on.to}
	if a.Backoff.Total != 0 {
		call.began = time.Since(n.since)
	}
	if err := call.chooseNode(ctx, n, a.Name); err != nil {
		return a.retryCall(ctx, n, &call, in, err)
	}

	// Fast path: this node handles this very Action, and its values need no encoding.
	if call.at.Life == n.id && a.codecs.Get().Copies && !n.cfg.EncodeAll && !hasBadKey(ctx) {
		if o := n.offers.Load().byKind[a.Name]; o != nil && o.plain == Handler(a) && !n.draining.Load() && !n.isLimited(a.Name) {
			out, err := a.callDirect(ctx, n, o, &call, in)
			if err != nil && (a.mayRetry() || call.snoozed) {
				call.report.Over = true
				return a.retryCall(ctx, n, &call, in, err)
			}
			return out, err
		}
	}

	if err := a.attemptCall(ctx, n, &call, in, 1); err != nil {
		return a.retryCall(ctx, n, &call, in, err)
	}
	return a.decodeResult(call.report.Payload, call.at)
}

// callState is the state of one Call across its attempts.
type callState struct {
	target membership.Target
	at     membership.Place // the node of the current attempt
	report wire.Report      // the report of the current attempt

	began    time.Duration // with Backoff.Total: the node's age at the first attempt
	ticket   wire.Ticket   // of the current attempt
	progress string        // the last value that an attempt has reported
	snoozed  bool          // the current attempt has ended with Snooze

	misfits []transport.ID // the nodes whose types the input does not fit
}

// failure returns the error of a report that is not OK, and keeps the progress in it for the next attempt.
func (s *callState) failure(rep *wire.Report, kind string) error {
	if value := wire.TakeProgress(rep).Value; value != "" {
		s.progress = value
	}
	s.snoozed = fault.IsSnooze(rep)
	if fault.IsMisfit(rep) && !slices.Contains(s.misfits, s.at.Life) {
		s.misfits = append(s.misfits, s.at.Life)
	}
	return reportError(*rep, s.at.Node, kind)
}

// chooseNode sets s.at to the node of the next attempt.
func (s *callState) chooseNode(ctx context.Context, n *Node, kind string) (err error) {
	if n.left.Load() {
		return ErrLeft
	}

	avoid := s.at.Life
	if s.at, err = n.placement.Find(s.target, kind, "", avoid); err != nil && n.isRunningWork(ctx) {
		s.at, err = n.placement.FindStep(s.target, kind, "", avoid)
	}
	if err != nil {
		s.at.Life = runs.EarlierLife
	} else if slices.Contains(s.misfits, s.at.Life) {
		if other, found := n.placement.FindOther(s.target, kind, s.misfits); found {
			s.at = other
		}
	}
	return err
}

// attemptCall makes one attempt and waits for its report. It returns nil if the outcome is OK.
func (a *Action[In, Out]) attemptCall(ctx context.Context, n *Node, call *callState, in In, attempt uint32) (err error) {
	s, err := a.encodeCommand(n, in, attempt)
	if err != nil {
		return err
	}

	leave, err := n.awaitLeave(ctx, call, a.Name, a.QueueTimeout)
	if err != nil {
		s.release()
		return err
	}
	if s.cmd.Ticket = call.ticket; leave != nil {
		s.cmd.Start = durations.UnixMillis(n.hubTime(time.Now()).Add(orDefault(a.QueueTimeout, defaultQueue)))
		defer func() {
			if err != nil { // the command may not have reached a worker
				leave.Withdraw()
			}
		}()
	}

	if call.at.Life == n.id {
		s.cmd.Input = append([]byte(nil), s.buf...) // the command may outlive this call
	}

	s.cmd.Trace, _ = traceOfCall(ctx)
	s.cmd.Resumed = call.progress
	lostAfter := a.attemptTimeout()
	if lostAfter != 0 {
		lostAfter = durations.Sum(orDefault(a.QueueTimeout, defaultQueue), lostAfter, wire.LostMargin)
	}
	if err := n.roundTrip(ctx, &call.at, s, lostAfter, &call.report); err != nil {
		return err
	}
	if call.report.Outcome != wire.OK {
		return call.failure(&call.report, a.Name)
	}
	return nil
}

// encodeCommand builds the command of an attempt in a pooled buffer.
func (a *Action[In, Out]) encodeCommand(n *Node, in In, attempt uint32) (s *sendBuffer, err error) {
	if err := a.checkLimits(); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, a.Name, err)
	}

	s = getSendBuffer()
	if s.buf, err = a.appendInput(s.buf[:0], in); err != nil || len(s.buf) > MaxPayload {
		size := len(s.buf)
		s.release()
		return nil, fault.BadInput(a.Name, size, err)
	}

	s.cmd = wire.Command{
		Kind:    a.Name,
		Attempt: attempt,
		Input:   s.buf,
		Run:     durations.Millis32(a.attemptTimeout()),
		Start:   durations.UnixMillis(n.hubTime(time.Now()).Add(orDefault(a.QueueTimeout, defaultQueue))),
	}
	return s, nil
}

func (a *Action[In, Out]) decodeResult(b []byte, at membership.Place) (Out, error) {
	out, err := a.codecs.Get().Out.New(b)
	if err != nil {
		return out, fault.UndecodableResult(a.Name, at.Node, err)
	}
	return out, nil
}

// retryCall makes further attempts after one that failed with err, as far as the retry policy
// allows.
func (a *Action[In, Out]) retryCall(ctx context.Context, n *Node, call *callState, in In, err error) (out Out, _ error) {
	policy := plan.Policy{Retries: a.Retries, Idempotent: a.Idempotent, Backoff: backoff.Policy(a.Backoff)}
	var graceEnd time.Time
	losses, snoozes, lossesAtProgress, resumed := 0, 0, 0, ""

	for attempt := 1; ; attempt++ {
		if call.progress != resumed {
			lossesAtProgress, resumed = losses, call.progress
		}

		if n.waitForTarget(ctx, Target{call.target}, a.Name, err, &graceEnd) {
			attempt-- // the attempt never started
		} else if ctx.Err() == nil && a.Idempotent && call.interruptedByNode(err) && losses-lossesAtProgress+1 < fault.MaxLosses {
			losses++
			attempt-- // a lost node does not count against Retries
			graceEnd = time.Time{}
		} else {
			if ctx.Err() != nil || !a.mayRetry() && !call.snoozed || n.left.Load() {
				return out, err
			}
			if call.snoozed {
				snoozes++
				attempt--
				graceEnd = time.Time{}
			}
			last := call.lastAttempt(err, attempt)
			last.Elapsed = time.Since(n.since) - call.began
			last.Expired = policy.Backoff.Expired(last.Elapsed, last.After)
			next, wait := policy.Next(last, rand.Uint64())
			if next != plan.Again {
				return out, call.explainGivingUp(err, policy, last)
			}
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return out, err
			case <-n.done:
				return out, err
			}
		}

		call.report, call.snoozed = wire.Report{}, false
		if err = call.chooseNode(ctx, n, a.Name); err != nil {
			continue
		}
		if err = a.attemptCall(ctx, n, call, in, uint32(attempt+losses+snoozes+1)); err == nil {
			return a.decodeResult(call.report.Payload, call.at)
		}
	}
}

// explainGivingUp returns the error of the last attempt. It adds a note if only Idempotent was missing for another one.
func (s *callState) explainGivingUp(err error, policy plan.Policy, last plan.LastAttempt) error {
	policy.Idempotent = true
	if next, _ := policy.Next(last, 0); next != plan.Again {
		return err
	}

	if e, ok := err.(*RemoteError); ok { //nolint:errorlint // the type of the error must stay
		e.trace.AddNote()
		return e
	}
	return fmt.Errorf("%w%s", err, fault.NotRetried)
}

// interruptedByNode reports whether the attempt ended because its node died, or because the node
// cancelled it when its session lapsed.
func (s *callState) interruptedByNode(err error) bool {
	if e, ok := errors.AsType[*RemoteError](err); ok {
		return e.Outcome == FailedDirty && e.trace.Has(fault.Cancelled)
	}
	return s.report.Outcome == wire.Unknown && s.report.Over
}

// lastAttempt describes the failed attempt for the retry policy.
func (s *callState) lastAttempt(err error, attempt int) plan.LastAttempt {
	l := plan.LastAttempt{Outcome: plan.Outcome(OutcomeOf(err)), Movable: s.target.Name == "", Attempt: attempt, Snoozed: s.snoozed}
	if e, ok := errors.AsType[*RemoteError](err); ok {
		l.Permanent, l.After = e.trace.Has(fault.Permanent), e.trace.RetryAfter()
	} else {
		l.Permanent = errors.Is(err, ErrInvalid) // a local error: the input can never be sent
	}
	l.SameNode = l.Outcome == plan.Unknown && !s.report.Over
	return l
}

// waitForTarget pauses before a call looks for a node again (S14). It does so if the target is a
// member that is gone, or one that has just returned and refuses commands until its lease is
// renewed. If it returns false, waiting is over or useless, and err is final. The first call sets
// *graceEnd.
func (n *Node) waitForTarget(ctx context.Context, on Target, kind string, err error, graceEnd *time.Time) bool {
	if n.refusesCaller(ctx) || !n.targetMayReturn(on, kind, err) {
		return false
	}

	now := time.Now()
	if graceEnd.IsZero() {
		*graceEnd = now.Add(runs.PlacementGrace)
	}
	if now.After(*graceEnd) {
		return false
	}

	t := time.NewTimer(min(runs.PlacementRetry, graceEnd.Sub(now)+time.Millisecond))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
	case <-n.done:
	}
	return false
}

// targetMayReturn reports whether a command that never ran because of err may find a node soon.
func (n *Node) targetMayReturn(on Target, kind string, err error) bool {
	if n.active.Closed() { // Leave waits no longer
		return false
	}
	if e, ok := errors.AsType[*RemoteError](err); ok {
		return e.trace.Has(fault.Refused)
	}
	if !errors.Is(err, ErrNoNode) {
		return false
	}

	if on.to.Name == "" {
		return n.placement.Known(kind)
	}
	s := n.session.Load()
	return s != nil && s.View().Members[string(on.to.Name)] != nil
}

// Send sends the action to the target and does not wait for an outcome. The action runs at most
// once; a nil error does not mean that it ran. Send blocks while the target is too far behind.
// A node that leaves treats Send as it does [Action.Call].
func (a *Action[In, Out]) Send(ctx context.Context, n *Node, on Target, in In) error {
	if err := a.checkLimits(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrInvalid, a.Name, err)
	}

	if err := n.api.BeforeChange(ctx, "Action.Send", useActionRun); err != nil {
		return err
	}
	key, err := keyOfCall(ctx, a.Name)
	if err != nil {
		return err
	}

	call := callState{target: on.to}
	if err := call.chooseNode(ctx, n, a.Name); err != nil {
		return err
	}

	at, s := call.at, getSendBuffer()
	defer s.release()
	if s.buf, err = a.appendInput(s.buf[:0], in); err != nil || len(s.buf) > MaxPayload {
		return fault.BadInput(a.Name, len(s.buf), err)
	}
	s.cmd = wire.Command{Kind: a.Name, Run: durations.Millis32(a.attemptTimeout()), Input: s.buf, Ticket: wire.NewTicket("", key)}
	if n.cfg.Tracer != nil {
		s.cmd.Trace = n.cfg.Tracer.Current(ctx)
	}

	if at.Life == n.id {
		s.cmd.Input = append([]byte(nil), s.buf...)
		n.startLocal(&s.cmd, localSend{n}, n.isRunningWork(ctx))
		return nil
	}

	if err := n.endpoint.Send(ctx, at.Life, &s.cmd); err != nil {
		return at.Error(err)
	}
	return nil
}

// directCall is a call to this node whose input and result are not encoded. It is also the context
// of Do.
type directCall[In, Out any] struct {
	runner.Context
	action *Action[In, Out]
	node   *Node
	offer  *offer
	began  time.Time
	in     In
	out    Out
	report wire.Report
	done   chan struct{} // capacity 1: the caller may have stopped waiting
}

// callDirect runs Do on the node's pool and waits until it returns or ctx ends.
func (a *Action[In, Out]) callDirect(ctx context.Context, n *Node, o *offer, call *callState, in In) (Out, error) {
	if err := a.codecs.Get().In.Check(in); err != nil {
		var none Out
		return none, fault.BadInput(a.Name, 0, err)
	}

	done, _ := n.doneChans.Get().(chan struct{})
	if done == nil {
		done = make(chan struct{}, 1)
	}

	c := &directCall[In, Out]{action: a, node: n, offer: o, began: time.Now(), in: in, done: done}
	if timeout := a.attemptTimeout(); timeout != 0 {
		c.SetDeadline(c.began.Add(timeout))
	}
	c.Scope = o.scope
	if trace, ok := traceOfCall(ctx); ok {
		n.startHandlerSpan(&c.Context, &wire.Command{Kind: a.Name, Trace: trace}, n.name)
	}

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
			return none, stoppedWaitingError(ctx, a.Name, n.name)
		}
	}

	n.doneChans.Put(done)
	if c.report.Outcome != wire.OK {
		return c.out, call.failure(&c.report, a.Name)
	}
	return c.out, nil
}

// Run implements runner.Task.
func (c *directCall[In, Out]) Run() {
	defer c.finish()

	out, err := heartbeat.Supervise(c, c.action.Heartbeat, c.action.Do, c.in)
	if err == nil {
		err = fault.UnencodableResult(c.action.Name, c.action.codecs.Get().Out.Check(out))
	}
	if err != nil {
		c.report = fault.FailureReport(c.Cancelled(), err)
		return
	}
	c.out, c.report = out, wire.Report{Outcome: wire.OK, Over: true}
}

// finish wakes the caller. Run defers it, because Do may panic or end its goroutine.
func (c *directCall[In, Out]) finish() {
	if v := recover(); v != nil || !c.report.Over { //nolint:revive // finish itself is deferred
		c.report = fault.FailureReport(c.Cancelled(), fault.Recovered(v, debug.Stack()))
	}

	c.node.countCommand(c.offer, c.report.Outcome, c.began)
	endHandlerSpan(&c.Context, &c.report)
	c.report = withLastProgress(&c.Context, c.report)

	c.offer.inFlight.Add(-1)
	c.node.active.Done()
	c.done <- struct{}{}
}

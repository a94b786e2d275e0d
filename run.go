package distgear

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/runs"
	"github.com/distgear/distgear/internal/runs/durable"
	"github.com/distgear/distgear/internal/runs/journal"

	"github.com/distgear/distgear/record"
)

// A Run is one execution of an event, as its handler sees it. It is safe for concurrent use.
type Run struct {
	node  *Node
	inner runs.Run
}

// ID returns the ID of the run.
func (r *Run) ID() record.RunID { return r.inner.ID() }

// Node returns the node that is handling the run.
func (r *Run) Node() *Node { return r.node }

// Version returns the [Event.Version] of the handler that began the run, whichever version handles
// it now. With it a changed handler can serve both the runs under way and new ones:
//
//	Version: 1,
//	On: func(ctx context.Context, r *distgear.Run, o Order) (Receipt, error) {
//		if r.Version() < 1 {
//			return payThenPack(ctx, r, o) // as before
//		}
//		return packThenPay(ctx, r, o)
//	},
//
// The version is 0 for runs that began before the event had one. It never changes, and a fork
// inherits it. A node whose handler has a lower version than the run leaves the run to other nodes.
func (r *Run) Version() int { return r.inner.Version() }

// Do executes a plan and returns when none of its steps is running any more. It returns nil if all
// steps are OK, and otherwise a [*PlanError] that says which step failed, why, and whether the plan
// was rolled back. For an invalid plan it returns [ErrInvalid] and sends nothing.
//
// When ctx ends, because the run was cancelled or has timed out, no further step starts and running
// steps are cancelled. A plan with Rollback is then undone before Do returns: a rollback ignores
// ctx. While an undo is stuck, Do waits for an operator; see [Node.ResolveUndo].
func (r *Run) Do(ctx context.Context, p *Plan) error {
	n := r.node
	if p.Via != nil {
		n = p.Via
	}
	if p.Name == "" {
		p.inner.Unnamed = true
		p.Name = strconv.Itoa(r.inner.NextPlanNumber())
	}

	if err := p.validate(n, r.inner.ID()); err != nil {
		return err
	}

	p.inner.Name, p.inner.Rollback, p.inner.InputBuffer = p.Name, p.Rollback, p.inputs
	if f := r.inner.Do(ctx, n.host, &p.inner); f != nil {
		return (*PlanError)(f)
	}
	return nil
}

// Now returns the cluster's time. When the handler of a durable run is called again, each call of
// Now returns what it returned the first time.
func (r *Run) Now() time.Time { return r.inner.Now() }

// Rand returns a source of random numbers, which is not safe for concurrent use. When the handler
// of a durable run is called again, it gets the same numbers.
func (r *Run) Rand() *rand.Rand { return r.inner.Rand() }

// Members returns the members of the cluster. When the handler of a durable run is called again,
// each call of Members returns what it returned the first time.
func (r *Run) Members(ctx context.Context) ([]cluster.Member, error) {
	return r.inner.Members(func() (ms []cluster.Member, err error) {
		for m, err := range r.node.Members(ctx) {
			if err != nil {
				return nil, err
			}
			ms = append(ms, m)
		}
		return ms, nil
	})
}

// Sleep waits for d, counted from when the run first reached this call.
//
// A durable run that does nothing but wait for more than a second is suspended, and occupies no
// node. Sleep then returns an error, on which the handler must return at once. The handler is
// called again when the time has come. [Run.Signal] and [Run.Approve] suspend a run in the same
// way.
func (r *Run) Sleep(ctx context.Context, d time.Duration) error { return r.inner.Sleep(ctx, d) }

// Signal waits for the named signal (see [Node.SignalRun]) and decodes its value into v. If v is
// nil, the value is discarded. Each signal is received once. The run must be durable, and may be
// suspended as in [Run.Sleep].
//
// [Node.CheckSignal] checks values against the type of v.
func (r *Run) Signal(ctx context.Context, name string, v any) error {
	r.node.signals.remember(r.inner.Event(), name, v)

	b, err := r.inner.AwaitSignal(ctx, name)
	if err == nil && v != nil {
		if err = codec.DecodeAny(b, v); err != nil {
			err = fmt.Errorf("%w: signal %s: %w", ErrInvalid, name, err)
		}
	}
	return err
}

// Approve waits for the named decision; see [Node.ApproveRun]. The run must be durable, and may be
// suspended as in [Run.Sleep].
func (r *Run) Approve(ctx context.Context, name string) (record.Approval, error) {
	return r.inner.AwaitApproval(ctx, name)
}

// Runs returns an iterator over the runs that live nodes remember and the durable runs that the hub
// knows, newest first and without their plans. A node that does not answer within 5s is skipped. If
// n has left, the iterator yields the runs that n itself remembers, and then [ErrLeft].
func (n *Node) Runs(ctx context.Context) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		for rec, err := range n.finder().All(ctx) {
			if !yield(rec, err) || err != nil {
				return
			}
		}
		if n.left.Load() {
			yield(record.Run{}, ErrLeft)
		}
	}
}

// FindRun returns the record of a run, or [ErrNoRun] if it is not remembered. Each live node
// remembers its last 1,000 runs, up to 32 MiB. The last 10,000 durable runs are kept for a day
// after their end.
func (n *Node) FindRun(ctx context.Context, id record.RunID) (record.Run, error) {
	rec, err := n.finder().Find(ctx, id)
	return rec, n.notFoundOrLeft(err)
}

// WatchRun returns an iterator that yields the record of a run now and after each change, until the
// run has ended. Changes in quick succession are yielded as one.
func (n *Node) WatchRun(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		for rec, err := range n.finder().Watch(ctx, id) {
			if !yield(rec, n.notFoundOrLeft(err)) {
				return
			}
		}
	}
}

func (n *Node) finder() runs.Finder { return runs.Finder{Registry: n.runs, Durable: n.durableRuns} }

// CancelRun cancels a run: no further step starts, running steps are cancelled, and plans with
// Rollback are undone. It returns once the run is notified, and does not wait for its end.
// Cancelling a run that has ended or is rolling back does nothing.
func (n *Node) CancelRun(ctx context.Context, id record.RunID) error {
	return n.notFoundOrLeft(n.finder().Cancel(ctx, id))
}

// ResolveUndo applies an operator's decision to the stuck undo of a step.
//
// [record.Skip] and [record.MarkDone] need a reason, which is logged on the run's node and written
// to the journal of a durable run. If a durable run has no owner now, its next owner gets the
// decision.
func (n *Node) ResolveUndo(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error {
	return n.notFoundOrLeft(n.finder().Resolve(ctx, id, step, how, reason))
}

// SignalRun sends a signal with the value v, which may be nil, to a durable run. The run keeps the
// signal until its handler receives it with [Run.Signal].
//
// A nil error means that the signal is stored, and [ErrUnknown] that it may be. If the run has
// ended, the error is [ErrInvalid].
func (n *Node) SignalRun(ctx context.Context, id record.RunID, name string, v any) error {
	b, err := codec.AppendAny(nil, v)
	if err != nil {
		return fmt.Errorf("%w: signal %s: %w", ErrInvalid, name, err)
	}
	return n.durableRuns.Signal(ctx, string(id), journal.Signal{Name: name, Value: b})
}

// ApproveRun sends a decision to a durable run that waits for it in [Run.Approve], or will later.
// Its errors are those of [Node.SignalRun].
func (n *Node) ApproveRun(ctx context.Context, id record.RunID, name string, a record.Approval) error {
	s, err := runs.ApprovalSignal(name, a)
	if err != nil {
		return err
	}
	return n.durableRuns.Signal(ctx, string(id), s)
}

// AdoptRun resumes a parked durable run. If the run was parked because its handler's plans differ
// from those in its journal, it continues with the plans that the handler builds now.
//
// AdoptRun returns [ErrInvalid], with the reason, if the run is not parked or is parked again. The
// request then leaves only an entry in the journal: it does not apply to later versions of the
// handler.
func (n *Node) AdoptRun(ctx context.Context, id record.RunID) error {
	return n.durableRuns.OperateAndWait(ctx, ctx, string(id), durable.Adopt)
}

// ForkRun raises a new run that continues a durable run from one of its steps, and returns the new
// run's ID. The original must have ended or be parked. from is the name of the step, or
// "plan/step". in is the new run's input; nil means the input of the original.
//
// That step, the steps after it and all steps that were not OK run again. The other steps keep
// their recorded results; if the new run is rolled back, it undoes them too.
//
// ForkRun returns [ErrInvalid], with the reason, if the run cannot be forked. It needs the
// original's journal, which is kept for a day after the run's end if it has at most 32 KiB.
func (n *Node) ForkRun(ctx context.Context, id record.RunID, from string, in any, opts ...RaiseOption) (record.RunID, error) {
	o := raiseOptions{id: string(n.runs.NewID())}
	for _, opt := range opts {
		opt.apply(&o)
	}

	err := durable.ValidateOptions(o.id, o.delay)
	f := &durable.ForkSpec{ID: o.id, Of: string(id), From: from, Delay: o.delay}
	if in != nil && err == nil {
		f.Input, err = codec.AppendAny(nil, in)
	}
	if err != nil {
		return "", fmt.Errorf("%w: fork of %s: %w", ErrInvalid, id, err)
	}

	return record.RunID(f.ID), n.durableRuns.Fork(ctx, f)
}

// TerminateRun ends a durable run at once and undoes nothing. The caller must give a reason, and is
// responsible for whatever the run leaves behind.
func (n *Node) TerminateRun(ctx context.Context, id record.RunID, reason string) error {
	return n.durableRuns.Terminate(ctx, string(id), reason)
}

// RunID identifies a run. It is an alias, so that a program need not import package record for it.
type RunID = record.RunID

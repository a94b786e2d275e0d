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

// Run is one execution of an event, as its handler sees it. It is safe for
// concurrent use.
type Run struct {
	n  *Node
	in runs.Run
}

// ID is the run's id.
func (r *Run) ID() record.RunID { return r.in.ID() }

// Node is the node that handles the event.
func (r *Run) Node() *Node { return r.n }

// Version is the Version of the event whose handler began this run, whichever handles it now.
// So a handler that has changed serves both, those that were under way and new ones:
//
//	Version: 1, On: func(ctx context.Context, r *distgear.Run, o Order) (Receipt, error) {
//		if r.Version() < 1 {
//			return payThenPack(ctx, r, o) // as before
//		}
//		return packThenPay(ctx, r, o)
//	}
//
// It is 0 for runs that began before the event had a Version. It never changes, and a fork has
// that of the run it goes on from. A program whose Version is lower than the run's leaves the run to others.
func (r *Run) Version() int { return r.in.Version() }

// Do runs a plan and returns when nothing of it runs any more: all steps are
// OK, or it returns a *PlanError that says which step failed, why, and whether
// all was rolled back. A faulty plan is ErrInvalid and nothing was sent.
//
// When ctx ends (the run was cancelled or its timeout is over), no further
// step starts, what runs is cancelled, and with Rollback all is undone before
// Do returns: a rollback does not heed ctx. While an undo is stuck Do waits
// for an operator (Node.ResolveUndo).
func (r *Run) Do(ctx context.Context, p *Plan) error {
	n := r.n
	if p.Via != nil {
		n = p.Via
	}
	if p.Name == "" {
		p.in.Unnamed = true
		p.Name = strconv.Itoa(r.in.NextPlanNumber())
	}
	if err := p.validate(n, r.in.ID()); err != nil {
		return err
	}
	p.in.Name, p.in.Rollback, p.in.InputBuffer = p.Name, p.Rollback, p.inputs
	if f := r.in.Do(ctx, n.host, &p.in); f != nil {
		return (*PlanError)(f)
	}
	return nil
}

// Now is the cluster's time. In a durable run it is what it was when the run
// came here first, as are Rand and Members.
func (r *Run) Now() time.Time { return r.in.Now() }

// Rand is a source of random numbers. It is not safe for concurrent use.
func (r *Run) Rand() *rand.Rand { return r.in.Rand() }

// Members are the members of the cluster.
func (r *Run) Members(ctx context.Context) ([]cluster.Member, error) {
	return r.in.Members(func() (ms []cluster.Member, err error) {
		for m, err := range r.n.Members(ctx) {
			if err != nil {
				return nil, err
			}
			ms = append(ms, m)
		}
		return ms, nil
	})
}

// Sleep waits for d, counted from when the run came here first. A durable run
// that only waits, for more than a second, is on no node meanwhile: Sleep returns
// an error then, as Signal and Approve do, for which the handler returns at once,
// and it is called again when the time has come.
func (r *Run) Sleep(ctx context.Context, d time.Duration) error { return r.in.Sleep(ctx, d) }

// Signal waits for a signal of that name to this run, which must be durable, and
// decodes what it carries into v; nil: nobody wants to know. Each signal is
// taken once. See Sleep. Node.CheckSignal compares a value with the type of v.
func (r *Run) Signal(ctx context.Context, name string, v any) error {
	r.n.signals.remember(r.in.Event(), name, v)
	b, err := r.in.AwaitSignal(ctx, name)
	if err == nil && v != nil {
		if err = codec.DecodeAny(b, v); err != nil {
			err = fmt.Errorf("%w: signal %s: %w", ErrInvalid, name, err)
		}
	}
	return err
}

// Approve waits for somebody's decision (Node.ApproveRun). See Signal.
func (r *Run) Approve(ctx context.Context, name string) (record.Approval, error) {
	return r.in.AwaitApproval(ctx, name)
}

// Runs yields the runs that the live nodes remember and the durable ones that the
// hub knows, newest first, without their plans. A node that does not answer
// within 5 s is passed over. A node that has left yields those that it remembers itself, then ErrLeft.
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

// FindRun is the record of a run, or ErrNoRun when no live node remembers it:
// nodes remember the last 1000, and those of up to 32 MiB. Durable ones are
// found for a day after their end, the last 10 000.
func (n *Node) FindRun(ctx context.Context, id record.RunID) (record.Run, error) {
	rec, err := n.finder().Find(ctx, id)
	return rec, n.notFound(err)
}

// WatchRun yields the record of a run now and after changes, the last time
// when it has ended. Changes in quick succession are yielded as one.
func (n *Node) WatchRun(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		for rec, err := range n.finder().Watch(ctx, id) {
			if !yield(rec, n.notFound(err)) {
				return
			}
		}
	}
}

func (n *Node) finder() runs.Finder { return runs.Finder{Registry: n.runs, Durable: n.events} }

// CancelRun cancels a run: nothing more of it starts, what runs is cancelled,
// and plans with Rollback are undone. It returns when the run was told, not
// when it has ended. To cancel a run that has ended, or rolls back, does nothing.
func (n *Node) CancelRun(ctx context.Context, id record.RunID) error {
	return n.notFound(n.finder().Cancel(ctx, id))
}

// ResolveUndo decides about the stuck undo of a step. Skip and MarkDone need a
// reason; it is logged where the run is, and in the journal of a durable run, which
// keeps the decision for its next owner if nobody owns it now.
func (n *Node) ResolveUndo(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error {
	return n.notFound(n.finder().Resolve(ctx, id, step, how, reason))
}

// SignalRun sends a signal to a durable run, which keeps it until its handler
// takes it (Run.Signal); v is what it carries, nil is nothing. Nil: it is kept for good.
// ErrUnknown: it may be. To a run that has ended it is ErrInvalid.
func (n *Node) SignalRun(ctx context.Context, id record.RunID, name string, v any) error {
	b, err := codec.AppendAny(nil, v)
	if err != nil {
		return fmt.Errorf("%w: signal %s: %w", ErrInvalid, name, err)
	}
	return n.events.Signal(ctx, string(id), journal.Signal{Name: name, Value: b})
}

// ApproveRun tells a durable run a decision that it waits for, or will
// (Run.Approve). Its errors are those of SignalRun.
func (n *Node) ApproveRun(ctx context.Context, id record.RunID, name string, a record.Approval) error {
	s, err := runs.ApprovalSignal(name, a)
	if err != nil {
		return err
	}
	return n.events.Signal(ctx, string(id), s)
}

// AdoptRun lets a parked durable run go on: with the plans that its handler makes
// now, if it was parked because they differ from those of its journal. ErrInvalid: it is not parked,
// or is parked again, and the error says why. Then it is as if nobody had asked, but for an entry of
// its journal: later versions of the handler adopt nothing by themselves.
func (n *Node) AdoptRun(ctx context.Context, id record.RunID) error {
	return n.events.OperateAndWait(ctx, ctx, string(id), durable.Adopt)
}

// ForkRun raises a run that goes on from a durable one, which has ended or is parked, from
// a step on: its name, or PLAN/STEP. That step, what comes after it, and what was not OK
// run anew; other steps keep their recorded results, and do not run again. in is the
// input of the new run: nil is that of the other. If it is rolled back, it undoes what it
// keeps, too. ErrInvalid says why a run cannot be forked: its journal is kept for a day
// after its end if it has at most 32 KiB.
func (n *Node) ForkRun(ctx context.Context, id record.RunID, from string, in any, opts ...RaiseOption) (record.RunID, error) {
	o := raising{id: string(n.runs.NewID())}
	for _, opt := range opts {
		opt.raise(&o)
	}
	err := durable.ValidateOptions(o.id, o.delay)
	f := &durable.ForkSpec{ID: o.id, Of: string(id), From: from, Delay: o.delay}
	if in != nil && err == nil {
		f.Input, err = codec.AppendAny(nil, in)
	}
	if err != nil {
		return "", fmt.Errorf("%w: fork of %s: %w", ErrInvalid, id, err)
	}
	return record.RunID(f.ID), n.events.Fork(ctx, f)
}

// TerminateRun ends a durable run at once. Nothing of it is undone: whoever does it
// says why, and sees to what it left behind.
func (n *Node) TerminateRun(ctx context.Context, id record.RunID, reason string) error {
	return n.events.Terminate(ctx, string(id), reason)
}

// RunID identifies a run. It is an alias, so that a program need not import package record for it.
type RunID = record.RunID

package distgear

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// FindRun returns the record of a run, or [ErrNoRun] if it is not remembered. Each live node
// remembers its last 1,000 runs, up to 32 MiB. Durable runs are kept for [Event.Retain]
// after their end. If the hub or a node that may have the run does not respond, the error is
// [ErrUnknown]. If two runs have the ID, it is [ErrConflict]: see [ID].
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

// CancelRun cancels a run: no further step starts, running steps are cancelled, and running plans with
// Rollback are undone. Finished plans are undone only with [Event.Rollback]. CancelRun returns once the run is
// notified, and does not wait for its end. Cancelling a run that has ended or is rolling back does nothing.
func (n *Node) CancelRun(ctx context.Context, id record.RunID) error {
	return n.endOnce(ctx, "Node.CancelRun", id, func(ctx context.Context) error { return n.notFoundOrLeft(n.finder().Cancel(ctx, id)) })
}

// ResolveUndo applies an operator's decision to the stuck undo of a step.
//
// [record.Skip] and [record.MarkDone] need a reason, which is logged on the run's node and written
// to the journal of a durable run. If a durable run has no owner now, its next owner gets the
// decision.
func (n *Node) ResolveUndo(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error {
	if err := n.api.RefuseRepeat(ctx, "Node.ResolveUndo", nodeapi.UseAction); err != nil {
		return err
	}

	return n.notFoundOrLeft(n.finder().Resolve(ctx, id, step, how, reason))
}

// ApproveRun sends a decision to a durable run that waits for it in [Run.Approve], or will later.
//
// A decision is about one request. If the run asks several times under one name, a.Request says which; zero means the
// first. The run's record lists a later request as "approve NAME (request 2)", and name may be given in that form too.
//
// The error is [ErrConflict] if the request has been decided or has ended, unless a.Request is set and the decision is
// the same. So a repeated or late decision never answers a later request. Other errors are those of [Node.TellRun].
func (n *Node) ApproveRun(ctx context.Context, id record.RunID, name string, a record.Approval) error {
	if err := n.api.RefuseRepeat(ctx, "Node.ApproveRun", nodeapi.UseAction); err != nil {
		return err
	}

	return n.finder().Approve(ctx, id, name, a)
}

// AdoptRun resumes a parked durable run. If the run was parked because its handler's plans differ
// from those in its journal, it continues with the plans that the handler builds now.
//
// AdoptRun returns [ErrInvalid], with the reason, if the run is not parked or is parked again. The
// request then leaves only an entry in the journal: it does not apply to later versions of the
// handler.
func (n *Node) AdoptRun(ctx context.Context, id record.RunID) error {
	if err := n.api.RefuseRepeat(ctx, "Node.AdoptRun", nodeapi.UseAction); err != nil {
		return err
	}

	return n.durableRuns.OperateAndWait(ctx, ctx, string(id), durable.Adopt)
}

// ForkRun raises a new run that continues a durable run from one of its steps, and returns the new
// run's ID. The original must have ended or be parked. from is the name of the step, or
// "plan/step". in is the new run's input; nil means the input of the original. With another input, the
// new run asks again for each approval.
//
// That step, the steps after it and all steps that were not OK run again. The other steps keep
// their recorded results; if the new run is rolled back, it undoes them too.
//
// Kept steps that can be undone belong to the new run alone. A parked original then ends, and the original
// cannot be retried, nor give such steps to a second fork. Fork or retry the new run instead. The steps
// of a child count as steps of its ancestors too. If ForkRun fails after the original has ended, call it
// again with the returned ID as option [ID].
//
// ForkRun returns [ErrInvalid], with the reason, if the run cannot be forked. It needs the
// original, which is kept as [Event.Retain] and [Event.RetainFailed] say.
func (n *Node) ForkRun(ctx context.Context, id record.RunID, from string, in any, opts ...RaiseOption) (record.RunID, error) {
	if err := n.api.RefuseRepeat(ctx, "Node.ForkRun", nodeapi.UseAction); err != nil {
		return "", err
	}

	o := raiseOptions{id: string(n.runs.NewID())}
	o.applyAll(opts)

	err := errors.Join(durable.ValidateOptions(o.id, o.delay), errors.Join(o.faults...))
	if o.raising.Signal != "" {
		err = errors.Join(err, errors.New("a fork takes no Signal"))
	}
	if o.raising.Debounce.Key != "" {
		err = errors.Join(err, errors.New("a fork takes no Debounce"))
	}
	f := &durable.ForkSpec{ID: o.id, Of: string(id), From: from, Key: o.key, Delay: o.delay, Raising: o.raising}
	if in != nil && err == nil {
		f.Input, err = codec.AppendAny(nil, in)
		f.Input = codec.MarkUntyped(f.Input, in, MaxPayload)
	}
	if err != nil {
		return "", fmt.Errorf("%w: fork of %s: %w", ErrInvalid, id, err)
	}

	return record.RunID(f.ID), n.finder().Fork(ctx, f)
}

// TerminateRun ends a durable run and its children immediately, and undoes nothing. The caller must give a
// reason, and is responsible for whatever the runs leave behind.
func (n *Node) TerminateRun(ctx context.Context, id record.RunID, reason string) error {
	return n.endOnce(ctx, "Node.TerminateRun", id, func(ctx context.Context) error { return n.durableRuns.Terminate(ctx, string(id), reason) })
}

// notFoundOrLeft replaces ErrNoRun and ErrNoNode by ErrLeft if this node has left, since it no
// longer sees the cluster.
func (n *Node) notFoundOrLeft(err error) error {
	if n.left.Load() && (errors.Is(err, ErrNoRun) || errors.Is(err, ErrNoNode)) {
		return ErrLeft
	}
	return err
}

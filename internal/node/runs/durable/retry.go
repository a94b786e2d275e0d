package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// ErrChanged means that a run is no longer in the state for which an operation was meant.
var ErrChanged = errors.New("it has changed meanwhile")

// CheckRetry returns an error if the cluster cannot retry the ended runs of an event.
func (c *Client) CheckRetry(kind string) error { return c.cfg.CheckRaise(kind) }

// Retry makes a failed run go on with the journal units. v is the view from which they were made. Retry returns
// ErrChanged if the run has had an owner since.
func (c *Client) Retry(ctx context.Context, id string, v *runlog.View, units [][]byte, why string) error {
	retrial := runlog.Retrial{Epoch: v.Epoch, Reason: why}
	if len(units) > 0 {
		unit, err := c.storeUnit(ctx, c.node.Keys.Find(v.SealedBy), runlog.OriginalID(id), journal.Bundle(units))
		if err != nil {
			return fmt.Errorf("%w: run %s was not retried: %w", fault.ErrNoNode, id, err)
		}
		retrial.Journal = binenc.AppendBytes(nil, unit)
	}

	return c.operateIfUnchanged(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunRetry, Val: runlog.AppendRetrial(nil, &retrial)})
}

// Resume adopts a parked run, of which v is a view, and waits for the effect as OperateAndWait does.
func (c *Client) Resume(ctx context.Context, id string, v *runlog.View, why string) error {
	if err := c.requireHandler(ctx, id, v.Kind); err != nil {
		return err
	}
	if err := c.resumeParked(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: Adopt, Val: []byte(why)}); err != nil {
		return err
	}
	return c.awaitResumed(ctx, id, Adopt, v)
}

// ResumeUnsent is Resume, but the adoption may change only what has not been sent: see journal.RetrySignal.
func (c *Client) ResumeUnsent(ctx context.Context, id string, v *runlog.View, why string) error {
	if err := c.requireHandler(ctx, id, v.Kind); err != nil {
		return err
	}

	// The signal permits, rather than restricts, so it does no harm if the wrong owner takes it, or none does.
	if err := c.resumeWithSignal(ctx, id, journal.RetrySignal); err != nil {
		return err
	}
	if err := c.AddNote(ctx, id, runlog.AdoptVerb, why); err != nil {
		return err
	}

	err := c.awaitResumed(ctx, id, Adopt, v)
	if err != nil {
		_ = c.AddNote(ctx, id, runlog.AdoptVerb, runlog.AdoptRefused) // without it, a repetition needs another reason
	}
	return err
}

// resumeWithSignal stores an operator's signal for a parked run, and has an owner take the run.
func (c *Client) resumeWithSignal(ctx context.Context, id, name string) error {
	signal := runlog.AppendSignal(nil, &runlog.Signal{Name: name})
	if _, err := c.do(ctx, id, proto.Op{Verb: proto.VerbRunSignal, Key: []byte(id), Val: signal}, false); err != nil {
		return err
	}

	// If the run continues without this request, its owner has the signal all the same.
	if err := c.resumeParked(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskRetry}); !errors.Is(err, ErrChanged) {
		return err
	}
	return nil
}

// resumeParked sends an operation that applies only to a parked run. Each node that joins gets to try such a run, so
// resumeParked returns ErrChanged only if the run is not parked again after that.
func (c *Client) resumeParked(ctx context.Context, id string, op proto.Op) error {
	for {
		err := c.operateIfUnchanged(ctx, id, op)
		if !errors.Is(err, ErrChanged) {
			return err
		}

		v, err := c.InspectAfterRetry(ctx, id)
		if err != nil {
			return err
		}
		if v.State != taskqueue.Parked {
			return ErrChanged
		}
	}
}

// requireHandler returns ErrParked if no node handles the event of a run.
func (c *Client) requireHandler(ctx context.Context, id, kind string) error {
	if c.awaitHandler(ctx, kind) {
		return nil
	}
	return fmt.Errorf("%w: no node handles the event %q of run %s: start a program that does, and try again", ErrParked, kind, id)
}

// operateIfUnchanged is doAudited, but returns ErrChanged if the run's state does not allow the operation.
func (c *Client) operateIfUnchanged(ctx context.Context, id string, op proto.Op) error {
	err := c.doAudited(ctx, id, op)
	if errors.Is(err, errWrongState) {
		return ErrChanged
	}
	return err
}

// errWrongState is in the error for taskqueue.ErrNotRetried.
var errWrongState = errors.New("is not in the state for that")

package durable

import (
	"context"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// InspectRun is Inspect for the owner of a run. It waits for the ledger until the node leaves.
func (c *Client) InspectRun(id string) (runlog.View, error) {
	v, err := c.Inspect(c.exec.Context(), id)
	if err == nil {
		err = RequireOpen(id, &v)
	}
	return v, err
}

// Acknowledge records that an operator has seen the signals that an ended run has not taken. It returns ErrChanged if that
// is not necessary any more.
func (c *Client) Acknowledge(ctx context.Context, id, why string) error {
	return c.operateIfUnchanged(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunAcknowledge, Val: []byte(why)})
}

// ResumeWithChoice resumes a parked run, of which v is a view, with journal.RollbackSignal or journal.KeepSignal. verb
// and why make the operator's note. ResumeWithChoice waits for the effect as OperateAndWait does.
func (c *Client) ResumeWithChoice(ctx context.Context, id string, v *runlog.View, choice, verb, why string) error {
	if err := c.requireHandler(ctx, id, v.Kind); err != nil {
		return err
	}

	if err := c.resumeWithSignal(ctx, id, choice); err != nil {
		return err
	}
	if err := c.AddNote(ctx, id, verb, why); err != nil {
		return err
	}
	return c.awaitResumed(ctx, id, Adopt, v)
}

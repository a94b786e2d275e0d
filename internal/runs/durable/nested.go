package durable

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/transport/wire"
	"github.com/distgear/distgear/record"
)

// Outcome is how a run ended, once that is known.
type Outcome struct {
	Node   string
	Report wire.Report
	done   chan struct{}
}

// RunEnded implements OutcomeReceiver.
func (o *Outcome) RunEnded(node string, r wire.Report) {
	o.Node, o.Report = node, r
	close(o.done)
}

// NodeLeft implements OutcomeReceiver. The step counts as never run, so that its plan may send it
// to another node: that node raises the same ID, and so waits for the same run.
func (o *Outcome) NodeLeft() { o.RunEnded("", fault.NeverRan(fault.ErrLeft, 0)) }

// RaiseAndWait raises a run and waits for its outcome. When ctx ends, it cancels the run and goes
// on waiting, as a step of a plan must.
func (c *Client) RaiseAndWait(ctx context.Context, r *RunSpec) (*Outcome, error) {
	o := &Outcome{done: make(chan struct{})}
	id := r.ID
	if err := c.Raise(ctx, r, o); err != nil {
		return nil, err
	}

	select {
	case <-o.done:
		return o, nil
	case <-ctx.Done():
	}

	if err := c.Operate(c.exec.Context(), id, Cancel, ""); err != nil && !errors.Is(err, fault.ErrInvalid) { // it may have ended
		return nil, err
	}
	<-o.done
	return o, nil
}

// MarkError marks err as clean, never ran or permanent, according to the report.
func (o *Outcome) MarkError(err error) error {
	f := o.Report.Error
	if err == nil || f == nil {
		return err
	}
	return fault.Marked(err, fault.Mark{
		Clean: o.Report.Outcome == wire.Clean, NeverRan: o.Report.Outcome == wire.NeverRan, Permanent: f.Flags&fault.Permanent != 0,
	})
}

// UndoRun undoes a run that is a step of a plan; key and input are those of the step's undo
// command. It cancels the run unless it has ended, and then unwinds it.
func (c *Client) UndoRun(ctx context.Context, kind, key string, input []byte) error {
	u, err := wire.ParseUndo(input)
	if err != nil {
		return fmt.Errorf("%w: undo of %s: %w", fault.ErrInvalid, kind, err)
	}

	id, known := wire.DoKey(key), u.Outcome == wire.OK // known: the run has certainly begun
	for _, what := range []uint64{Cancel, Unwind} {
		err := c.Operate(ctx, id, what, "")
		switch {
		case errors.Is(err, fault.ErrNoRun) && !known:
			return nil
		case errors.Is(err, fault.ErrInvalid): // it has ended, or has nothing to undo
		case err != nil:
			return err
		}

		o := &Outcome{done: make(chan struct{})}
		if err := c.WatchOutcome(ctx, id, o); err != nil {
			return err
		}
		select {
		case <-o.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	v, err := c.Inspect(ctx, id)
	if err != nil {
		return err
	}
	var rec record.Run
	if err := json.Unmarshal(v.Summary, &rec); len(v.Summary) > 0 && err == nil && rec.State == record.OK && len(rec.Plans) > 0 {
		return fmt.Errorf("not all of run %s is undone", id)
	}
	return nil
}

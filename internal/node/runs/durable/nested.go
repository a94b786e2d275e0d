package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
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

// A Parent is the side of a step that waits for a child.
type Parent struct {
	// Attached ends when the parent stops watching. The child then goes on.
	Attached context.Context

	// Awaits is called with the child's number when nothing is left to do but to wait for its end. It may be nil.
	Awaits func(child uint64)
}

// watchChild raises a run, or without a spec watches it, and returns once the ledger has answered.
func (c *Client) watchChild(p Parent, id string, spec *RunSpec) (w *runWatch, o *Outcome, err error) {
	if spec != nil {
		if err := c.prepare(p.Attached, spec); err != nil {
			return nil, nil, err
		}
	}

	o = &Outcome{done: make(chan struct{})}
	w = &runWatch{client: c, spec: spec, id: id, receiver: o, answered: make(chan struct{})}
	if w, err = c.startRaise(p.Attached, w); err != nil {
		return nil, nil, c.yieldAncestors(p, id, err)
	}

	if p.Awaits != nil && w.number != 0 {
		p.Awaits(w.number)
	}
	return w, o, nil
}

// unwatch removes a watch whose outcome is not wanted any more.
func (c *Client) unwatch(w *runWatch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.remove()
}

// RaiseAndWait raises a child and waits for its outcome. When ctx ends, it cancels the child and goes on
// waiting, as a step of a plan must. While the hub's disk is full it waits for room.
func (c *Client) RaiseAndWait(ctx context.Context, p Parent, r *RunSpec) (*Outcome, error) {
	id := r.ID
	w, o, err := c.watchChild(p, id, r)
	if err != nil {
		return nil, err
	}
	defer c.unwatch(w)

	select {
	case <-o.done:
		return o, nil
	case <-ctx.Done():
	case <-p.Attached.Done():
	}

	// A parent that is suspended just after a cancellation counts on it all the same.
	for ctx.Err() != nil {
		err := c.Operate(c.exec.Context(), id, Cancel, "")
		if err == nil || errors.Is(err, fault.ErrInvalid) { // it may have ended
			break
		}
		if !errors.Is(err, fault.ErrUnknown) || c.exec.Context().Err() != nil {
			return nil, err
		}
	}

	select {
	case <-o.done:
		return o, nil
	case <-p.Attached.Done():
		return nil, context.Cause(p.Attached)
	}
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
// command. It cancels the run unless it has ended, and then unwinds it. Calling it again finds
// the same state, so a parent can be suspended meanwhile. UndoRun returns the view of the undone run, which is empty if
// the run has never begun. It leaves a run as it is that has handed steps over to a fork.
func (c *Client) UndoRun(ctx context.Context, p Parent, kind, key string, input []byte) (v runlog.View, _ error) {
	u, err := wire.ParseUndo(input)
	if err != nil {
		return v, fmt.Errorf("%w: undo of %s: %w", fault.ErrInvalid, kind, err)
	}

	id, known := wire.DoKey(key), u.Outcome == wire.OK // known: the run has certainly begun
	for _, what := range []uint64{Cancel, Unwind} {
		if what == Unwind {
			ended, err := c.readView(ctx, id, "")
			if fork, _ := SuccessorOf(&ended); err != nil || fork != "" {
				return ended, err
			}
		}

		err := c.Operate(ctx, id, what, "")
		switch {
		case errors.Is(err, fault.ErrNoRun) && !known:
			return v, nil
		case errors.Is(err, fault.ErrInvalid): // it has ended, or has nothing to undo
		case err != nil:
			return v, err
		}

		w, o, err := c.watchChild(p, id, nil)
		if err != nil {
			return v, err
		}
		select {
		case <-o.done:
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-p.Attached.Done():
			err = context.Cause(p.Attached)
		}
		c.unwatch(w)
		if err != nil {
			return v, err
		}
	}

	v, err = c.Inspect(ctx, id)
	if err != nil {
		return v, err
	}
	if err := RequireOpen(id, &v); err != nil {
		return v, c.yieldAncestors(p, id, err)
	}
	if len(v.Summary) == 0 && len(v.Journal) > 0 && v.Reason != "" {
		return v, fmt.Errorf("run %s was terminated before it was undone: %s", id, v.Reason)
	}
	return v, nil
}

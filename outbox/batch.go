package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/txwork"
)

const (
	// postponeFor is the least time for which rows are left alone that the ledger has no room for.
	postponeFor = 100 * time.Millisecond

	// maxFullRuns is for how many runs the signals wait while other rows of their event pass.
	maxFullRuns = 32
)

// postponed is the part of a forwarder that keeps rows which must wait from holding up the others.
type postponed struct {
	targets     map[string]bool // rounds leave out the rows of these; see row.target
	postponedBy error           // the latest reason; nil once a round has read all targets and postponed none
	postponedAt time.Time
	othersRead  bool // a round has postponed no further target, so the others have had their turn

	forwardedRows int // counted for finish
}

func (p *postponed) postpone(target string, why error) {
	if p.targets == nil {
		p.targets = map[string]bool{}
	}
	p.targets[target], p.postponedBy, p.postponedAt, p.othersRead = true, why, time.Now(), false
}

// resumePostponed lets the next round read all rows again, if it is time for that.
func (p *postponed) resumePostponed() {
	if p.othersRead && time.Since(p.postponedAt) >= postponeFor {
		clear(p.targets)
	}
}

// An entry is a row in a batch.
type entry struct {
	*row
	work  *txwork.Work
	op    proto.Op
	queue txwork.LocalQueue // nil: the work goes to the ledger
}

// forward does step 2 of a round for the rows that the ledger takes.
func (f *forwarder) forward(ctx context.Context, o *owner, rows []row) (progress, error) {
	if f.othersRead = true; len(f.targets) == 0 {
		f.postponedBy = nil
	}
	if len(rows) == 0 {
		return idle, nil
	}
	if err := f.node.RequireStorage("outbox", f.table.name); err != nil {
		return idle, err
	}

	batch, err := f.prepare(ctx, rows)
	for err == nil && len(batch) > 0 {
		next, steps := f.marksAndSteps(o, batch)
		var c *outcome
		if c, err = f.store.replace(ctx, &next, steps); err != nil {
			break
		}

		switch {
		case c.verdict == proto.Applied:
			f.marks = next
			return forwarded, f.complete(ctx, batch, c)
		case c.verdict == proto.Overtaken:
			f.marks = marks{}
			return overtaken, nil
		case c.failed < stepsOfMarks:
			return idle, fmt.Errorf("%w: the map %q is full", distgear.ErrOverloaded, marksMap)
		}
		batch, err = f.withoutFailed(ctx, batch, c)
	}
	return unsettled, err
}

// prepare returns the entries of those rows that may be submitted. It refuses or postpones the others.
func (f *forwarder) prepare(ctx context.Context, rows []row) (batch []entry, err error) {
	admitted := map[txwork.LocalQueue]int{}
	localTasks := map[[2]string]taskqueue.Identity{} // by executor and ID

	for i := range rows {
		e := entry{row: &rows[i]}
		if f.targets[e.target()] {
			continue
		}

		var why error
		switch e.work, why = txwork.Parse(e.executor, e.row.work); {
		case why != nil:
		case !txwork.IsLocal(f.node, e.executor):
			e.op, why = e.work.Prepare(ctx, f.node, e.age)
		default:
			// The queue can judge a second task under one ID only when it has the first.
			id := [2]string{e.executor, e.work.Spec.ID}
			if localTasks[id].Excludes(e.work.Spec.Identity()) {
				return batch, nil
			}
			if why = f.admitLocally(ctx, &e, admitted); why == nil {
				localTasks[id] = e.work.Spec.Identity()
			}
		}

		switch {
		case why == nil:
			batch = append(batch, e)
		case e.work == nil, errors.Is(why, distgear.ErrConflict):
			if err := f.refuse(ctx, e.row, why); err != nil {
				return nil, err
			}
		default:
			f.postpone(e.target(), why)
		}
	}
	return batch, nil
}

// admitLocally returns an error unless the executor of a process that is alone would take the task.
func (f *forwarder) admitLocally(ctx context.Context, e *entry, admitted map[txwork.LocalQueue]int) error {
	if e.queue = txwork.LocalQueueOf(f.node, e.executor); e.queue == nil {
		return fmt.Errorf("%w: this process has not called Work of a durable executor %q", distgear.ErrNoNode, e.executor)
	}

	err := e.queue.Admits(ctx, e.work, admitted[e.queue])
	if err == nil {
		admitted[e.queue]++
	}
	return err
}

// marksAndSteps returns the marks of a batch, and the steps that submit its work: two for each entry that is not local.
func (f *forwarder) marksAndSteps(o *owner, batch []entry) (next marks, steps []byte) {
	next = marks{Batch: f.marks.Batch + 1, key: f.marks.key, revision: f.marks.revision}
	if o.batch != f.marks.Batch {
		next.Earlier = f.marks.Rows
	}

	for _, e := range batch {
		next.Rows = append(next.Rows, [2]int64{e.Number, e.Nonce})
		if e.queue == nil {
			steps = txwork.AppendSteps(steps, e.executor, e.op)
		}
	}
	return next, steps
}

// inLedger returns the indexes of the entries that have steps.
func inLedger(batch []entry) (indexes []int) {
	for i := range batch {
		if batch[i].queue == nil {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// withoutFailed returns the batch to try next, after the ledger has refused it because of one entry.
func (f *forwarder) withoutFailed(ctx context.Context, batch []entry, c *outcome) ([]entry, error) {
	at := inLedger(batch)[(c.failed-stepsOfMarks)/2]
	failed := batch[at]

	var why error
	switch c.verdict {
	case proto.NoRoom:
		// If only the signal's own run has too many pending signals, the rows of other runs can pass.
		targetOf := func(e entry) string { return e.target() }
		if failed.work.HasSignal && len(f.targets) < maxFullRuns {
			targetOf = func(e entry) string { return e.target() + "/" + asText(e.work.Spec.ID) }
		}

		f.postpone(targetOf(failed), fmt.Errorf("%w: the hub, the executor or the run has no capacity for %s", distgear.ErrOverloaded, failed.work))
		rest := slices.DeleteFunc(batch[at:], func(e entry) bool { return targetOf(e) == targetOf(failed) })
		return batch[:at+len(rest)], nil
	case proto.Conflicting:
		// The ledger can judge a second row with one ID only when it has the first.
		if slices.ContainsFunc(batch[:at], func(e entry) bool { return e.executor == failed.executor && e.work.Spec.ID == failed.work.Spec.ID }) {
			return batch[:at], nil
		}
		why = failed.work.ConflictError()
	case proto.OtherKind:
		why = fmt.Errorf("%w: the name %q belongs to a shared object, not to an executor", distgear.ErrInvalid, failed.executor)
	default:
		why = fmt.Errorf("%w: the ledger refuses %s", distgear.ErrInvalid, failed.work)
	}
	return slices.Delete(batch, at, at+1), f.refuse(ctx, failed.row, why)
}

// refuse sets a row aside for an operator.
func (f *forwarder) refuse(ctx context.Context, r *row, why error) error {
	refused, err := f.table.refuse(ctx, r.rowID, why.Error())
	if refused {
		f.log.Error("a row of an outbox is refused, and stays until it is retried or discarded", "row", r.Number, "err", why)
	}
	return err
}

// complete starts the local tasks of a batch that the ledger has accepted, and checks the answers to the others.
func (f *forwarder) complete(ctx context.Context, batch []entry, c *outcome) (err error) {
	f.forwardedRows += len(batch)

	answers := c.answers[1:]
	for _, e := range batch {
		if e.queue != nil {
			if err := e.queue.Start(ctx, e.work, e.age); err != nil { // the queue owes the task, so its row stays
				f.log.Error("the task of a row has not started, and is left to the next process", "row", e.Number, "work", e.work.String(), "err", err)
			}
			continue
		}

		// The ledger checks each step first, so it should refuse none. If it does, the row is marked all the same.
		if answers[0].Code != machine.OK {
			f.log.Error("the ledger has admitted a row and then refused it; a refused copy stays", "row", e.Number, "work", e.work.String())
			err = errors.Join(err, f.table.insertRefused(ctx, e.row, asText(e.work.Spec.ID), "the ledger has admitted the row, and then refused it"))
		}
		answers = answers[1:]
	}
	return err
}

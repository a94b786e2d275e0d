package work

import (
	"slices"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// retryRun handles proto.RunRetry. The ledger cannot read a journal, so the operator's node has made the new
// one. The epoch shows that the run has had no owner since, so two requests retry it once.
func (x *Executor) retryRun(c *Call, t *task) {
	_, val := SplitOperator(&c.Op)
	retrial, ok := runlog.ParseRetrial(val)
	switch {
	case !ok || !c.Workflows || !x.keepsRuns():
		x.invalid(c)
		return
	case t.State != taskqueue.Ended || t.Outcome == taskqueue.OK || t.Epoch != retrial.Epoch:
		x.answer(c, taskqueue.ErrNotRetried)
		return
	case c.Strict && x.runOf(t).HasHandedOver(): // a fork may have come after the operator's node had checked
		x.answer(c, taskqueue.ErrNotRetried)
		return
	case runlog.IsSuperseded(t.ID):
		x.answer(c, x.retrySuperseded(c, t, &retrial))
		return
	}

	x.revive(t)
	r := x.ensureRun(t)

	// The run changes after its task, because the weight of an ended run must stay the same. A lease that
	// renewTask makes is encoded only at the end of the call.
	x.renewTask(t, r, taskqueue.Renewal[string]{Val: string(inputOfEnded(t, r)), Key: t.Key(), Labels: t.Labels()})
	r.Retry(slices.Clone(retrial.Journal))
	if c.Strict {
		r.DropChoices()
	}
	x.unmark(t) // the run may take its signals now
	x.addNote(c, t, runlog.RetryVerb, []byte(retrial.Reason))
	x.addChild(t)
	x.answer(c, nil)
}

// inputOfEnded returns the input of a run that has not succeeded.
func inputOfEnded(t *task, r *runlog.Run) []byte {
	if r.Ended() { // an empty input may be nil
		return r.Input()
	}
	return []byte(t.Value())
}

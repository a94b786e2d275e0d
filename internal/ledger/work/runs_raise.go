package work

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file has what VerbTaskSubmit does in addition for the runs of durable events.

// cutRaising sets x.raising from the submission in c, and returns the specs that follow.
func (x *Executor) cutRaising(c *Call) (specs []byte, ok bool) {
	if c.Op.A&proto.SubmitRaising == 0 {
		return c.Op.Val, true
	}

	x.raising, specs, ok = runlog.CutRaising(c.Op.Val)
	if !c.Strict {
		x.raising.ValueSums = ""
	}
	return specs, ok && x.keepsRuns() && c.Op.A&proto.SubmitRuns != 0 && c.Workflows && x.isValidDebounce(c)
}

// checkRuns returns an error if one of the submitted runs must not be raised. It is ErrConflict if a known
// run has the same ID and another kind, key or input, and ErrEnded for a new child of a terminated run.
func (x *Executor) checkRuns(c *Call) error {
	x.reusedIDs = nil
	for i := range x.items {
		it := &x.items[i]
		t := x.queue.Find(it.Spec.ID)
		if t == nil && !it.Unarchived {
			t = x.find(it.Spec.ID)
		}

		parent := x.nearestAncestor(it.Spec.ID)
		if t != nil && parent != nil && t.Number < parent.Number && t.State == taskqueue.Ended {
			// This is the child of an earlier run that had the parent's ID, and was kept for longer.
			x.forgetEnded(t)
			t, x.reusedIDs = nil, append(x.reusedIDs, it.Spec.ID)
		}

		switch {
		case t != nil:
			if !x.repeatsRun(c, t, it) {
				return taskqueue.ErrConflict
			}
		case parent == nil && !it.Unarchived && x.conflictsWithJoined(c, it):
			return taskqueue.ErrConflict
		case parent != nil && isTerminated(parent): // its owner has not heard of that yet
			return taskqueue.ErrEnded
		default:
			it.Unarchived, it.Generated = true, it.Generated || parent != nil && parent.Generated
		}
	}
	return nil
}

// beginRuns records what the newly submitted runs were raised with.
func (x *Executor) beginRuns(c *Call) {
	if c.Op.A&proto.SubmitRuns == 0 {
		return
	}

	for i := range x.items {
		t := x.items[i].Task
		if t.Number == 0 {
			continue
		}

		r := x.ensureRun(t)
		r.Begin(x.raising.Sum(x.items[i].Val, c.Op.Key))
		r.SetValueSums(x.raising.ValueSums)
		if c.Op.A&proto.SubmitForks != 0 {
			r.Fork(slices.Clone(c.Op.Key))
		}
		if c.Op.B != 0 && c.Sweeps {
			r.SetRaisedVersion(c.Op.B)
		}

		if c.Strict && !t.Generated {
			r.MarkKeys()
			x.inheritRequests(t, r)
		}

		x.addChild(t)
		x.labelNewRun(c, t, r)
		x.addFirstSignal(c, t, r)
		x.beginDebounce(c, t)

		// An older owner would ignore the base, and workers would then refuse its commands.
		mayBeRemembered := !t.Generated && (x.retentions[t.Kind()].wasShort || slices.Contains(x.reusedIDs, t.ID) || x.wasDeleted(t.ID))
		if mayBeRemembered && !c.Ledger.HasOlderHandler(t.Kind()) {
			r.SetEpochBase(x.queue.Now())
		}
	}
}

// answerSubmission answers that n tasks are accepted. The watcher of a run also learns which run under that ID it is.
func (x *Executor) answerSubmission(c *Call, n int) { x.replyWith(c, x.submissionAnswer(c, n)) }

func (x *Executor) submissionAnswer(c *Call, n int) *proto.Output {
	x.output = proto.Output{Code: machine.OK, Num: uint64(n), Aux: x.raisedNumber(c)}
	if r := x.runs[x.output.Aux]; r != nil && c.Op.A&proto.SubmitWatches != 0 {
		x.output.Val = r.AppendFirstRound(nil)
	}
	return &x.output
}

// raisedNumber returns the number of a single run that was submitted, by which its parent can wait for it.
// It is 0 for a run in the archive, which has ended.
func (x *Executor) raisedNumber(c *Call) uint64 {
	if !x.keepsRuns() || c.Op.A&proto.SubmitRuns == 0 || len(x.items) != 1 {
		return 0
	}
	if t := x.queue.Find(x.items[0].Spec.ID); t != nil {
		return t.Number
	}
	return 0
}

// inputSum returns a checksum of a run's input and, for a fork, its journal.
func inputSum(in string, journal []byte) uint64 { return runlog.InputSum(in, journal) }

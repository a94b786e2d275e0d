package work

import (
	"slices"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A run keeps its task from round to round (docs/adr/talking-to-runs.md). So its number, its watchers and the
// parent that waits for it stay, and the epochs of its leases go on rising.

// continueRun ends the round of a leased run, and queues the next one.
func (x *Executor) continueRun(t *task, r *runlog.Run, talk *runlog.EntryTalk) {
	x.queue.MarkStarted(&x.out, t) // the entry that ends a round has no records, and may be its only one
	x.dropDeposits(t, r)
	x.renewTask(t, r, laterRound(t, talk.NextInput, t.Key()))
	r.Continue(talk.NextVersion)
}

// restartRun begins a new run under the ID of one that has ended.
func (x *Executor) restartRun(c *Call, t *task, r *runlog.Run, next *runlog.Raise) {
	failure := describeFailure(t)
	if t.Outcome != taskqueue.OK {
		if id := x.supersede(c, t, r); id != "" {
			failure = "has not succeeded, and is kept as " + id
		}
	} else if x.isMarked(t) {
		failure = "has not taken all its signals, and is kept as " + x.supersede(c, t, r)
	}

	t.Generated = false                                    // before the task is open again: it no longer belongs to a schedule
	x.renewTask(t, r, laterRound(t, next.Input, next.Key)) // first, because the queue weighs an ended run once more
	r.Restart(next)
	if c.Strict {
		r.MarkKeys()
	}
	if c.Checks {
		r.NoteInheritedSignals()
	}

	// Maybe no future has seen the failure.
	if failure != "" {
		r.Note(runlog.Note{At: c.Now, Verb: "raise", Text: "by a signal; the earlier run with this ID " + failure}, c.Strict)
	}
}

// describeFailure says how a run has ended, or returns "" if it has succeeded.
func describeFailure(t *task) string {
	switch history := t.History(); {
	case t.Outcome == taskqueue.OK:
		return ""
	case t.Cause == taskqueue.CauseReported && len(history) > 0 && history[len(history)-1].Message != "" && !sealed.IsText(history[len(history)-1].Message):
		return "has not succeeded: " + history[len(history)-1].Message
	}
	return "has not succeeded"
}

// laterRound returns the renewal of a task for a round that older nodes must not get.
func laterRound(t *task, input []byte, key string) taskqueue.Renewal[string] {
	labels := runlog.ChangeLabels(t.Labels(), runlog.RoundsLabel+"=1") // drops the labels of encryption keys, which have no value
	return taskqueue.Renewal[string]{Val: string(input), Key: key, Labels: sealed.WithKeys(labels, sealed.KeysIn(t.Labels())...)}
}

// renewTask queues the task of a run for its next round.
func (x *Executor) renewTask(t *task, r *runlog.Run, next taskqueue.Renewal[string]) {
	// Workers take epochs that differ above EpochBits for those of different runs. That must not happen within
	// a round, so a run that has used half of its epochs gets new ones.
	if t.Epoch >= 1<<(runlog.EpochBits-1) {
		t.Epoch = 1
		r.SetEpochBase(x.queue.Now())
	}
	x.queue.Renew(&x.out, t, next)
}

// noteEnd is the part of finishRun for a run that has talk. It returns the signals that are lost with the run.
func (x *Executor) noteEnd(t *task, r *runlog.Run) (lost []runlog.Signal) {
	if isTerminated(t) {
		r.DropRaises()
	}
	x.endedTalkers = append(x.endedTalkers, t)
	return slices.DeleteFunc(r.Untaken(), func(s runlog.Signal) bool { return r.MayRaise(s.Number) })
}

// settleEnded begins the runs that retries or pending signals have waiting, and answers the callers that wait in vain. It is
// called when the watchers of the ended runs have their results, and reports whether it has done anything.
func (x *Executor) settleEnded(c *Call) bool {
	ended := x.endedTalkers
	x.endedTalkers = nil
	for _, t := range ended {
		r := x.runs[t.Number]
		if r == nil || t.State != taskqueue.Ended {
			continue
		}

		x.rememberRequests(c, t, r)
		if next, ok := r.NextRaise(); !x.beginRetrial(c, t, r) && ok {
			x.restartRun(c, t, r, &next)
			r.SpendRaise()
			x.setKeysOfRaise(t, r, next.Signal)
		}
		x.answerAskers(c, t, r)
	}
	return len(ended) > 0
}

// raiseOrSignal applies a submission with a signal if the ID is known, and then reports true. Otherwise the run
// is raised as any other, and beginRuns gives it the signal.
func (x *Executor) raiseOrSignal(c *Call) (done bool) {
	m, ok := x.raisedSignal(c)
	it := &x.items[0]
	if _, isChild := rootOf(it.Spec.ID); !ok || isChild || m.ID == "" || c.Op.A&proto.SubmitForks != 0 {
		x.invalid(c)
		return true
	}

	t := x.find(it.Spec.ID)
	if t == nil {
		return false
	}
	repeated, err := x.signalKnownRun(c, t, it, &m)
	if err != nil {
		x.refuseSignal(c, err)
		return true
	}

	if c.Op.A&proto.SubmitWatches != 0 {
		x.queue.Watch(&x.out, c.By, t)
	}

	answer := x.submissionAnswer(c, 1)
	if r := x.runOf(t); repeated != 0 && r != nil && r.WentToEarlierRun(repeated) {
		answer.Val = runlog.AppendReplaced(answer.Val)
	}
	x.replyWith(c, answer)
	return true
}

// signalKnownRun gives the signal of a raise to the run t, or to a new run in its place if t has ended. If the
// signal is a repetition, it only returns the number of the original.
func (x *Executor) signalKnownRun(c *Call, t *task, it *taskqueue.Item[string], m *runlog.Message) (repeated uint64, err error) {
	if number, err := x.findRaisedSignal(c, t, it.Spec.Kind, it.Spec.Key, m); number != 0 || err != nil {
		return number, err
	}

	next := x.submittedRaise(c, it)
	if t.State == taskqueue.Ended {
		x.revive(t)
		r := x.ensureRun(t)
		x.restartRun(c, t, r, &next)
		r.SetValueSums(x.raising.ValueSums)
		x.setKeys(t, r, sealed.KeysIn(it.Spec.Labels)...)
		x.addFirstSignal(c, t, r)
		return 0, nil
	}

	r := x.ensureRun(t)
	number, err := x.storeSignal(c, t, r, &runlog.Signal{Name: m.Name, Value: m.Value}, next.Size())
	if err == nil {
		x.rememberSignal(c, t, r, m, number)
		next.Signal = number
		r.AddRaise(next)
	}
	return 0, err
}

// submittedRaise returns the run that a submission with a signal would begin.
func (x *Executor) submittedRaise(c *Call, it *taskqueue.Item[string]) runlog.Raise {
	return runlog.Raise{
		Input: []byte(it.Val), Sum: x.raising.Sum(it.Val, nil), Version: c.Op.B, Key: it.Spec.Key, Labels: runlog.ChangeLabels("", x.raising.Labels),
	}
}

// addFirstSignal gives the signal of the submission, if it has one, to the run that it has begun. The run's first
// lease has not been sent yet, and carries the signal.
func (x *Executor) addFirstSignal(c *Call, t *task, r *runlog.Run) {
	if x.raising.Signal == "" {
		return
	}

	m, _ := x.raisedSignal(c)            // raiseOrSignal has checked it
	s, _, _ := r.Signal(m.Name, m.Value) // a new run has room
	if c.Strict {
		r.DateLatestSignal(c.Now)
	}
	x.rememberSignal(c, t, r, &m, s.Number)
}

// isOfThisRound reports whether a descendant was raised in the present round of an ancestor.
func (x *Executor) isOfThisRound(t, ancestor *task) bool {
	r := x.runOf(ancestor)
	return r == nil || r.Round() == 0 && r.KeptUntil() == 0 || runlog.RoundOf(t.ID, ancestor.ID) == r.Round()
}

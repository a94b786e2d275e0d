package tasks

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// fastWorker is a worker as a FastQueue sees it. FastQueue.mu guards it.
type fastWorker struct {
	f           *FastQueue
	session     machine.Session
	local       *Worker // nil for a remote worker
	unsubscribe func()  // from the changes of local's offer
	hasRefused  bool    // a task has not fitted its types

	// Only for a remote worker.
	remote  *remoteNode
	offer   taskqueue.Offer
	prefix  string            // of the kinds of commands to it
	kinds   map[string]string // those kinds, by action
	stalled bool              // it gets no tasks until it reports or stallTime has passed

	conditions []taskqueue.LeaseCondition // of its attempts that are not Busy, as last polled
}

// applyEffects carries out the machine's effects in order, including those that it causes itself.
func (f *FastQueue) applyEffects() {
	for i := 0; i < len(f.out.Effects); i++ {
		e := &f.out.Effects[i]
		switch e.Code {
		case taskqueue.StartTask:
			f.startAttempt(e.To.Session, e.Task.Value(), e.Lease)
		case taskqueue.RecallLease:
			if e.Task.Epoch == e.Lease.Epoch {
				f.recall(e.Task.Value())
			}
		case taskqueue.StopTask:
			f.stopAttempt(e.Task.Value(), e.Lease)
		case taskqueue.TaskFinished:
			f.handleFinished(e.Task)
		case taskqueue.SubmissionAccepted:
			if w := f.blocked[e.To.Req]; w != nil {
				delete(f.blocked, e.To.Req)
				f.registerJobs(w.jobs[w.accepted:])
				w.accepted = len(w.jobs)
				close(w.done)
			}
		case taskqueue.BatchFinished:
			if done := f.batches[e.To.Req]; done != nil {
				delete(f.batches, e.To.Req)
				end := BatchEnd{OK: e.OK, Failed: e.Failed}
				f.endBatch(e.Text, func() { done(end) })
			}
		}
	}
	f.out.Reset()
}

// emptyOffer returns an offer that matches no task: no action has that name.
func emptyOffer() taskqueue.Offer { return taskqueue.Offer{Kinds: []string{"\n"}} }

// startAttempt hands a leased task to its worker.
func (f *FastQueue) startAttempt(s machine.Session, j *Job, l taskqueue.Lease) {
	w := f.workers[s]
	if w == nil {
		stateOf(f).ReturnLeases(&f.out, s, []taskqueue.Lease{l})
		return
	}

	j.lastReport = nil
	if w.local == nil {
		w.sendAttempt(j, l)
		return
	}
	if f.adopting {
		j.local, j.first.epoch = &j.first, l.Epoch
		return
	}

	a := &j.first
	if l.Epoch == 1 {
		a.Context = &j.ctx
	} else {
		a = &Attempt{Context: &runner.Context{}, trace: j.first.trace} // the action may have kept the previous context
	}
	a.Kind, a.Number, a.Timeout, a.From = j.spec.Kind, uint32(j.task.Attempts)+1, j.spec.Timeout, f.node.Name
	a.Reporter, a.name, a.epoch, a.job = w, taskName{f.origin, l.Number}, l.Epoch, j
	a.CommandKey, a.depth = j.idempotencyKey(), j.task.Depth()
	j.local = a

	if !w.local.Enqueue(a) { // the worker is closed; its new offer is yet to come
		j.local = nil
		f.setOffer(s, f.offerOf(w))
		stateOf(f).ReturnLeases(&f.out, s, []taskqueue.Lease{l})
	}
}

// recall takes a leased task back unless it has started. It returns how many tasks that has ended.
func (f *FastQueue) recall(j *Job) int {
	switch {
	case j.remote != nil && j.task.IsSetAside():
		j.remote.recalled = true
		j.remote.cancel() // its worker then gives it back
	case j.local != nil && j.task.IsSetAside():
		j.local.Cancel(context.Canceled)
	case j.remote != nil:
		return j.remote.recall()
	case j.local != nil && j.local.worker.Withdraw(j.local):
		w := j.local.Reporter.(*fastWorker) //nolint:forcetypeassert // see startAttempt
		l := taskqueue.Lease{Number: j.task.Number, Epoch: j.local.epoch}
		j.local = nil
		return f.returnLease(w, j, l)
	}
	return 0
}

// returnLease returns to the machine a lease whose attempt did not start. After dropUnstarted it
// ends the task too. It returns how many tasks it has ended.
func (f *FastQueue) returnLease(w *fastWorker, j *Job, l taskqueue.Lease) int {
	dropped := f.dropped && !f.spares(j)
	if dropped {
		j.cause = f.closedErr
		_ = stateOf(f).Cancel(&f.out, &j.task)
	}
	stateOf(f).ReturnLeases(&f.out, w.session, []taskqueue.Lease{l})
	if dropped {
		return 1
	}
	return 0
}

// stopAttempt recalls or cancels the attempt that has a lease.
func (f *FastQueue) stopAttempt(j *Job, l taskqueue.Lease) {
	switch {
	case j.remote != nil && j.remote.lease == l:
		x := j.remote
		x.recall() // else it might wait long for a slot
		x.cancel()
	case j.local != nil && j.local.epoch == l.Epoch:
		a := j.local
		f.recall(j)
		a.Cancel(context.Canceled)
	}
}

// HandleReport implements Reporter for a local worker.
func (w *fastWorker) HandleReport(a *Attempt, rep *wire.Report) {
	f, j := w.f, a.job
	f.mu.Lock()
	f.closeBypass()
	if j.local == a {
		j.local = nil
	}
	f.applyReport(w, j, taskqueue.Lease{Number: a.name.number, Epoch: a.epoch}, rep, f.node.Name, a.resultInJob)
	f.unlock()
}

// progressRoute implements Reporter for a local worker.
func (w *fastWorker) progressRoute(a *Attempt) runner.ProgressRoute {
	return runner.ProgressRoute{Resumed: a.job.lastValue(), Sink: a.job}
}

// HandleCondition implements Reporter for a local worker. The worker's watchers are notified next, and lease.
func (w *fastWorker) HandleCondition(a *Attempt) {
	f := w.f
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()
	stateOf(f).Advance(f.now())
	stateOf(f).SetCondition(w.session, taskqueue.LeaseCondition{Lease: a.Lease(), Condition: a.condition()})
}

func (w *fastWorker) ownQueue() nestingQueue { return w.f }

// applyReport passes the report of an attempt to the machine. It reports false if the report is
// stale or the task was given back.
func (f *FastQueue) applyReport(w *fastWorker, j *Job, l taskqueue.Lease, rep *wire.Report, node string, resultInJob bool) bool {
	if j.task.Epoch != l.Epoch || j.task.State != taskqueue.Leased {
		return false
	}

	stateOf(f).Advance(f.now())

	if isGivenBackWithLeave(rep) && (!f.dropped || f.spares(j)) {
		stateOf(f).ReturnWithLeave(&f.out, w.session, []taskqueue.Lease{l})
		return false
	}

	// A remote attempt that this queue did not cancel was cancelled by its node, which leaves or
	// has lost its session. If the action is idempotent, the attempt counts as given back.
	if isGivenBack(rep) || w.local == nil && j.cause == nil && j.spec.Idempotent && rep.Error != nil && rep.Error.Flags&fault.Cancelled != 0 {
		f.returnLease(w, j, l)
		return false
	}

	r := taskqueue.Report[*Job]{Lease: l, Outcome: taskqueue.Outcome(rep.Outcome), Val: j}
	if rep.Outcome != wire.OK || !resultInJob {
		j.lastReport = &attemptReport{*rep, node}
	}
	if e := rep.Error; e != nil {
		r.Permanent, r.RetryAfter, r.Message = e.Flags&fault.Permanent != 0, retryAfterMillis(e), e.Message
		r.Snoozed = fault.IsSnooze(rep)
	}
	if r.Misfit = fault.IsMisfit(rep); r.Misfit && !w.hasRefused {
		f.labelRefuser(w)
	}

	f.oneReport[0] = r
	stateOf(f).HandleReports(&f.out, w.session, f.oneReport[:])
	f.oneReport[0] = taskqueue.Report[*Job]{}
	return true
}

// labelRefuser gives a worker the label by which the machine keeps a refused task from it. Few workers ever need one.
func (f *FastQueue) labelRefuser(w *fastWorker) {
	if w.hasRefused = true; w.local != nil {
		f.setOffer(w.session, f.offerOf(w))
	} else {
		w.updateOffer()
	}
}

// retryAfterMillis returns the delay that an error asks for before the next attempt, or 0. It adds
// 1 ms: the time of queues is rounded down, so the attempt would begin early.
func retryAfterMillis(e *wire.Error) int64 {
	if after := fault.RetryAfter(e); after > 0 {
		return durations.Millis(after) + 1
	}
	return 0
}

// handleFinished queues the job of an ended task for unlock to end. A parked task ends too, as
// failed, since its future would otherwise wait for ever.
func (f *FastQueue) handleFinished(t *taskqueue.Task[*Job]) {
	j := t.Value()
	if j.finished {
		return // reported again for a second handle
	}
	j.finished = true
	hasFailed := t.State == taskqueue.Parked || t.HasFailed()
	if t.Outcome == taskqueue.OK {
		j.checkpoint.Store(nil)
	}

	switch {
	case t.State == taskqueue.Parked && j.lastReport != nil && fault.IsMisfit(&j.lastReport.Report): // it fits no worker
		j.cause = nil
		stateOf(f).GiveUp(&f.out, t)
	case t.State == taskqueue.Parked:
		j.lastReport, j.cause = nil, f.parkedError(t)
		stateOf(f).GiveUp(&f.out, t)
	case t.Outcome == taskqueue.OK:
		j.cause = nil
	case t.Cause == taskqueue.CauseDeadline:
		j.lastReport, j.cause = nil, fault.Marked(fmt.Errorf("%w: task %s of %s: no worker was free before its deadline", fault.ErrQueueTimeout, j.ID(), j.spec.Kind), fault.Mark{NeverRan: true})
	case t.Cause == taskqueue.CauseCancelled && errors.Is(j.cause, fault.ErrCancelled): // not by a queue that closes
		rep, node := (*wire.Report)(nil), ""
		if j.lastReport != nil {
			rep, node = &j.lastReport.Report, j.lastReport.node
		}
		j.lastReport, j.cause = nil, j.CancelledError(f.node, t.Outcome, int(t.Attempts), rep, node)
	case j.lastReport == nil && j.cause == nil:
		j.cause = fmt.Errorf("%w: task %s of %s", fault.ErrUnknown, j.ID(), j.spec.Kind)
	}

	if !f.noteIfDropped(j) && hasFailed {
		f.noteFailure(j)
	}
	if j.counted {
		f.pending--
	}
	if j.isFollowUp {
		f.releaseNode(j)
	}
	f.holdBatch(j)
	f.ended = append(f.ended, j)
}

// parkedError returns the error of a job whose task the machine has parked.
func (f *FastQueue) parkedError(t *taskqueue.Task[*Job]) error {
	j := t.Value()
	switch t.Cause {
	case taskqueue.CauseTooManyLosses:
		return fmt.Errorf("%w: task %s of %s: each worker that had it was lost: it may be what ends them", fault.ErrUnknown, j.ID(), j.spec.Kind)
	case taskqueue.CauseWorkerLost:
		return fmt.Errorf("%w: task %s of %s: its worker was lost, and the action is not idempotent", fault.ErrUnknown, j.ID(), j.spec.Kind)
	}
	return fmt.Errorf("%w: task %s of %s: %s", ErrParked, j.ID(), j.spec.Kind, t.Reason())
}

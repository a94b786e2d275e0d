package tasks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// handleFinished ends the jobs of a task that has ended or was parked.
func (q *ledgerQueue) handleFinished(b []byte) error {
	end, err := taskqueue.ParseEndNotice(b)
	e := q.entries[end.ID]
	if err != nil || e == nil {
		return err
	}

	e.cancelled = false
	q.accept(e) // the answer to its submission may come later
	q.forget(e)
	e.eachJob(func(j *Job) {
		q.afterUnlock(j, func(j *Job) { q.endJob(j, end) })
	})
	return nil
}

// endJob ends a job with its task's outcome. It is called without mu. The bytes of e are valid only
// during the call.
func (q *ledgerQueue) endJob(j *Job, e taskqueue.EndNotice) {
	switch {
	case e.State == taskqueue.Parked:
		j.End(parkedError(j, e.Cause, e.Reason))

	case e.Cause == taskqueue.CauseDeadline:
		j.End(fault.Marked(fmt.Errorf("%w: %s: no worker was free before its deadline", fault.ErrQueueTimeout, j.Title()), fault.Mark{NeverRan: true}))

	case e.Outcome == taskqueue.OK:
		if ref, ok := wire.ParseRef(string(e.Val)); ok {
			q.fetchResult(j, e.ID, ref)
			return
		}
		q.reportResult(j, e.ID, e.Val)

	case e.Cause == taskqueue.CauseCancelled:
		var rep *wire.Report
		node := ""
		if len(e.Val) > 0 {
			rep = &wire.Report{Outcome: wire.Outcome(e.Outcome), Over: true}
			node, rep.Error = openFailure(q.node.Keys, e.ID, e.Val)
		}
		j.End(j.CancelledError(q.node, e.Outcome, int(e.Attempts), rep, node))

	default:
		node, w := openFailure(q.node.Keys, e.ID, e.Val)
		j.Report(q.node, &wire.Report{Outcome: wire.Outcome(e.Outcome), Over: true, Error: w}, node)
	}
}

// fetchResult ends a job once its large result is fetched. Await and AwaitBatch wait for that. It is
// called without mu.
func (q *ledgerQueue) fetchResult(j *Job, id string, ref wire.Ref) {
	fetched := make(chan struct{})
	q.mu.Lock()
	if q.fetching == nil {
		q.fetching = map[chan struct{}]bool{}
	}
	q.fetching[fetched] = true
	q.mu.Unlock()

	q.node.Pool.Go(&durableFetch{q: q, ref: ref, done: func(payload []byte, err error) {
		if err != nil {
			j.End(fmt.Errorf("%w: the result of task %s: %w", ErrNoTask, id, err))
		} else {
			q.reportResult(j, id, payload)
		}

		close(fetched)
		q.mu.Lock()
		delete(q.fetching, fetched)
		q.unlock()
	}})
}

// parkedError returns the error of a job whose task is parked.
func parkedError(j *Job, cause taskqueue.Cause, reason string) error {
	switch cause {
	case taskqueue.CauseTooManyLosses:
		return fmt.Errorf("%w: %w: %s: each worker that had it was lost: it may be what ends them", fault.ErrUnknown, ErrParked, j.Title())
	case taskqueue.CauseWorkerLost:
		return fmt.Errorf("%w: %w: %s: its worker was lost, and the action is not idempotent", fault.ErrUnknown, ErrParked, j.Title())
	case taskqueue.CauseRequested:
		return fmt.Errorf("%w: %s: %s", ErrParked, j.Title(), reason)
	}
	return fmt.Errorf("%w: %w: %s: its worker does not know what became of it", fault.ErrUnknown, ErrParked, j.Title())
}

// Cancel implements Queue.
func (d *DurableQueue) Cancel(j *Job) {
	q := d.q
	q.mu.Lock()
	defer q.unlock()
	e := q.entries[j.ID()]
	if e == nil {
		return
	}

	if e.state == entryUnsent {
		e.answer(nil)
		q.forget(e)
		e.eachJob(func(j *Job) { q.failJob(j, j.CancelledError(q.node, taskqueue.NeverRan, 0, nil, "")) })
		return
	}

	e.cancelled = true
	q.sendCancel(e)
}

// sendCancel cancels a task. The ledger cannot find a task that still waits for capacity, so accept
// cancels it again.
func (q *ledgerQueue) sendCancel(e *durableEntry) {
	q.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskCancel, Key: []byte(e.id)})
}

// Find implements Queue.
func (d *DurableQueue) Find(ctx context.Context, j *Job) error {
	q := d.q
	s := &submission{single: true, unanswered: 1, done: make(chan struct{})}
	q.mu.Lock()
	if err := q.leftErr; err != nil {
		q.mu.Unlock()
		return err
	}

	if e := q.entries[j.ID()]; e == nil {
		e = &durableEntry{id: j.ID(), job: j, state: entryAccepted, sub: s}
		s.finds = e
		q.entries[j.ID()] = e
		if q.exec.Session() != 0 {
			q.sendWatch(e)
		}
	} else {
		j.SetProgress(e.job.Progress())
		e.otherJobs = append(e.otherJobs, j)
		if e.state == entryAccepted && e.sub == nil {
			s.recordAnswer(nil)
		} else {
			s.finds = e
			e.addSubmission(s)
		}
	}
	q.flush()
	q.unlock()

	_, err := q.awaitSubmission(ctx, s)
	return err
}

// sendWatch asks the ledger to report the end of a task.
func (q *ledgerQueue) sendWatch(e *durableEntry) {
	op := proto.Op{Verb: proto.VerbTaskWatch, A: proto.StartWatch, Key: []byte(e.id)}
	err := q.exec.Request(op, func(o *proto.Output) { q.handleWatchAnswer(e, o) })
	if errors.Is(err, ledger.ErrOverloaded) {
		q.unwatched = append(q.unwatched, e)
		q.retryIfOverloaded(err)
		return
	}

	if e.cancelled {
		q.sendCancel(e)
	}
}

// handleWatchAnswer handles the answer to sendWatch, which says whether the task exists.
func (q *ledgerQueue) handleWatchAnswer(e *durableEntry, o *proto.Output) {
	switch {
	case e.state != entryAccepted:
	case o.Code == machine.OK && e.submitted && taskqueue.ParseIdentity(o.Key).Excludes(e.job.spec.Identity()):
		q.drop(e, fmt.Errorf("%w: %q of executor %q: another task has its ID by now", ErrNoTask, e.id, q.name))
	case o.Code == machine.OK:
		if !e.submitted {
			e.found = new(taskqueue.ParseIdentity(o.Key))
			q.rejectOtherWork(e)
		}

		// The value is empty if there was no progress yet.
		if a, err := taskqueue.ParseProgressNotice(o.Val); err == nil && len(o.Val) > 0 {
			e.eachJob(func(j *Job) { j.SetProgress(a.Done, a.Total) })
		}
		e.answer(nil)
	default:
		q.drop(e, fmt.Errorf("%w: %q of executor %q", ErrNoTask, e.id, q.name))
	}
}

// rejectOtherWork refuses the submissions that have joined a call of Find before the ledger said which task it is.
func (q *ledgerQueue) rejectOtherWork(e *durableEntry) {
	for i := len(e.otherSubs) - 1; i >= 0; i-- { // each has its job at the same index until it is answered
		if j := e.otherJobs[i]; e.excludes(j) {
			q.rejectJob(e.otherSubs[i], j, fault.TaskConflict(e.id))
			e.otherSubs, e.otherJobs = slices.Delete(e.otherSubs, i, i+1), slices.Delete(e.otherJobs, i, i+1)
		}
	}
}

// Await implements Queue.
func (d *DurableQueue) Await(ctx context.Context) error {
	q := d.q
	q.mu.Lock()
	if q.isIdle() {
		q.mu.Unlock()
		return nil
	}

	if q.idle == nil {
		q.idle = make(chan struct{})
	}
	idle := q.idle
	q.mu.Unlock()
	return await(ctx, q, idle)
}

// Close implements Queue. Submissions in progress go on, and may still be accepted.
func (d *DurableQueue) Close(bool) int {
	d.closed.Store(true)
	return 0
}

// batchWatch waits for the end of a batch.
type batchWatch struct {
	q       *ledgerQueue
	name    string
	done    func(BatchEnd)
	session machine.Session
	req     uint64
}

// WatchBatch implements Queue.
func (d *DurableQueue) WatchBatch(_ context.Context, name string, done func(BatchEnd)) (stop func(), err error) {
	q := d.q
	b := &batchWatch{q: q, name: name, done: done}
	q.mu.Lock()
	defer q.unlock()
	if q.leftErr != nil {
		return nil, q.leftErr
	}

	q.batches[b] = struct{}{}
	if q.exec.Session() != 0 {
		b.send()
	}
	q.flush()

	return func() {
		q.mu.Lock()
		defer q.unlock()
		if _, ok := q.batches[b]; ok {
			delete(q.batches, b)
			if b.session == q.exec.Session() && b.session != 0 {
				q.exec.Send(proto.Op{Verb: proto.VerbAbandon, A: b.req})
			}
		}
	}, nil
}

// send sends the watch in the current session.
func (b *batchWatch) send() {
	b.session = b.q.exec.Session()
	var err error
	if b.req, err = b.q.exec.Start(b, proto.Op{Verb: proto.VerbBatchWait, Key: []byte(b.name)}); err != nil {
		b.q.retryIfOverloaded(err)
		b.session = 0
	}
}

// Output implements ledger.Receiver.
func (b *batchWatch) Output(o *proto.Output) bool {
	q := b.q
	q.mu.Lock()
	defer q.unlock()

	if _, ok := q.batches[b]; ok && o.Code != machine.Gone {
		delete(q.batches, b)
		end := BatchEnd{OK: int(o.Num), Failed: int(o.Aux)}
		if o.Code != machine.OK {
			end = BatchEnd{Err: fmt.Errorf("%w: batch %q of executor %q", fault.ErrInvalid, b.name, q.name)}
		}
		q.afterUnlock(nil, func(*Job) { b.endAfterFetches(end) })
	}
	return true
}

// endAfterFetches reports the end of the batch once the results that are being fetched have arrived,
// so that the futures of the batch have ended before. It is called without mu, and does not block.
func (b *batchWatch) endAfterFetches(end BatchEnd) {
	b.q.mu.Lock()
	fetches := slices.Collect(maps.Keys(b.q.fetching))
	b.q.mu.Unlock()

	if len(fetches) == 0 {
		b.done(end)
		return
	}
	b.q.node.Pool.Go(&batchEndTask{b, end, fetches})
}

// batchEndTask waits for fetches, and then reports the end of a batch.
type batchEndTask struct {
	watch   *batchWatch
	end     BatchEnd
	fetches []chan struct{}
}

// Run implements runner.Task.
func (t *batchEndTask) Run() {
	for _, fetched := range t.fetches {
		<-fetched
	}
	t.watch.done(t.end)
}

// Lost implements ledger.Receiver. The next session sends the watch again.
func (b *batchWatch) Lost() {}

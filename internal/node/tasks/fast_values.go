package tasks

import (
	"fmt"
	"strconv"

	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A value that is too large for a command or a report is stored, and a reference travels instead.
// The submitter stores an input, once for each lease; the worker stores a result. The submitter
// deletes both: the input when the attempt is over, the result when it has fetched it. If the
// submitter is killed, the hub deletes them a day later.

// storeInput stores the attempt's input in the background, and then sends the attempt.
func (a *remoteAttempt) storeInput() {
	a.job.remote = a
	a.worker.f.node.Pool.Go((*fastInputStore)(a))
}

// fastInputStore is the part of storeInput that runs on a goroutine of the node.
type fastInputStore remoteAttempt

// Run implements runner.Task.
func (s *fastInputStore) Run() {
	a := (*remoteAttempt)(s)
	f, j := a.worker.f, a.job
	var ref []byte
	val, err := j.body.AppendInput(nil)
	if err == nil {
		ref, err = storeValue(f.ctx, f.node, f.node.Links.KeyFor(a.worker.remote.id), fastNamespace(f.name), taskName{f.origin, a.lease.Number}.String(), "in-"+strconv.FormatUint(uint64(a.lease.Epoch), 10), val)
	}

	f.mu.Lock()
	defer f.unlock()
	a.input, _ = parseRef(ref)
	if j.remote != a || j.task.Epoch != a.lease.Epoch || j.task.State != taskqueue.Leased { // it was given back, or the worker is lost
		a.deleteInput()
		return
	}

	stateOf(f).Advance(f.now())
	if err != nil {
		j.remote = nil
		rep := fault.NeverRan(fmt.Errorf("input of %s: %w", j.spec.Kind, err), 0)
		f.applyReport(a.worker, j, a.lease, &rep, f.node.Name, false)
		return
	}
	a.start(append(a.appendHeader(nil), ref...))
}

// deleteInput deletes the stored input, if any, of an attempt that is over.
func (a *remoteAttempt) deleteInput() {
	if a.input.Name != "" {
		deleteValue(a.worker.f.ctx, a.worker.f.node, a.input)
		a.input = wire.Ref{}
	}
}

// resultRef returns the reference to the attempt's result, if the result is stored. r may be nil.
func (r *attemptReport) resultRef() (wire.Ref, bool) {
	if r == nil || r.Outcome != wire.OK {
		return wire.Ref{}, false
	}
	return parseRef(r.Payload)
}

// deleteResult deletes a stored result that nobody waits for.
func (f *FastQueue) deleteResult(rep *wire.Report) {
	if ref, ok := (&attemptReport{Report: *rep}).resultRef(); ok {
		deleteValue(f.ctx, f.node, ref)
	}
}

// batchEnding counts the jobs of a batch whose tasks have ended, but whose End has not returned.
// Several goroutines end them, so the last of these notifies the batch's watchers.
type batchEnding struct {
	jobs      int
	callbacks []func()
}

// holdBatch holds back the watchers of the job's batch, if it has one, until releaseBatch.
func (f *FastQueue) holdBatch(j *Job) {
	if j.spec.Batch == "" {
		return
	}

	if f.endingBatches[j.spec.Batch] == nil {
		f.endingBatches[j.spec.Batch] = &batchEnding{}
	}
	f.endingBatches[j.spec.Batch].jobs++
}

// releaseBatch undoes holdBatch when the job has ended. It is called without mu.
func (f *FastQueue) releaseBatch(j *Job) {
	if j.spec.Batch == "" {
		return
	}

	f.mu.Lock()
	defer f.unlock()
	e := f.endingBatches[j.spec.Batch]
	if e.jobs--; e.jobs == 0 {
		delete(f.endingBatches, j.spec.Batch)
		f.endedBatches = append(f.endedBatches, e.callbacks...)
	}
}

// endBatch queues the notification of a batch's watcher behind the ends of its jobs.
func (f *FastQueue) endBatch(batch string, notify func()) {
	if e := f.endingBatches[batch]; e != nil {
		e.callbacks = append(e.callbacks, notify)
		return
	}
	f.endedBatches = append(f.endedBatches, notify)
}

// fastResultFetch fetches a stored result and ends its job, on a goroutine of the node.
type fastResultFetch struct {
	f    *FastQueue
	j    *Job
	ref  wire.Ref
	node string // that has stored the result
}

// Run implements runner.Task.
func (x *fastResultFetch) Run() {
	f, j := x.f, x.j
	b, err := fetchTransferred(f.ctx, f.node, x.ref)
	deleteValue(f.ctx, f.node, x.ref)

	if err != nil {
		if f.ctx.Err() != nil {
			err = fault.ErrLeft
		}
		j.End(fmt.Errorf("task %s of %s is OK, but its result of %d bytes, which %s stored, cannot be retrieved: %w", j.ID(), j.spec.Kind, x.ref.Size, x.node, err))
	} else {
		j.Report(f.node, &wire.Report{Outcome: wire.OK, Over: true, Payload: b}, x.node)
	}
	f.jobsEnded(1)
	f.releaseBatch(j)
}

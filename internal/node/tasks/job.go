package tasks

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Body is the part of a task that knows its types.
type Body interface {
	// Do runs the action with the values it has, and keeps the result.
	Do(ctx context.Context) error
	// AppendInput appends the encoded input.
	AppendInput(b []byte) ([]byte, error)
	// SetResult decodes the result. It must not keep the bytes.
	SetResult(payload []byte) error
	// CopyResult copies the result from the body of a task that has ended OK.
	CopyResult(from Body) error
	// ReturnsReliably reports whether the action has returned often enough to be run on a user's
	// goroutine. An action may end its goroutine instead of returning.
	ReturnsReliably() bool
}

// Spec holds the options of a task, except its ID. NotBefore and Deadline are ms after the
// submission; 0 means none.
type Spec = taskqueue.Spec

// Job is a task as its submitter sees it; the task's future waits for it. Call Init first. A Job is
// safe for concurrent use, and must not be copied.
//
// A Job ends once, by End, on whichever goroutine learns the outcome. mu guards only the four
// fields after it, and is not held while waiters and listeners are notified.
type Job struct {
	spec    *Spec // shared with other jobs; read-only
	id      string
	body    Body
	handler any // distgear.Handler: the action
	err     error

	name         taskName     // when it has no ID
	progressFrom *Job         // for a second handle in a FastQueue: the first; set before the user has the job
	done, total  atomic.Int64 // progress
	hasEnded     atomic.Bool  // once set, err and the body's result do not change

	mu        sync.Mutex
	waiter    *waiter       // the first goroutine in Wait
	ended     chan struct{} // for all others; made by Done
	listeners []Listener
	isAwaited bool // a caller has waited for the job, and so has its error or has given up

	byWork  bool        // a task, an action or a handler has submitted it
	needed  atomic.Bool // an action or a handler waits for it
	refused atomic.Bool // its queue has not accepted it

	// Used only by a FastQueue.
	checkpoint   atomic.Pointer[string] // the last value that an attempt has reported; nil: none
	first        Attempt                // the first local attempt
	ctx          runner.Context         // of first
	queuedAt     int64                  // the queue's time when it began to wait in the bypass; 0: unknown
	inlineWorker *Worker                // whose runInline Wait may try; nil: none
	isFollowUp   bool                   // running work has submitted it during Leave, which waits for it
	*entry                              // under FastQueue.mu; nil while the machine does not know the job
}

// entry is the state of a Job that the machine of a FastQueue knows.
type entry struct {
	task       taskqueue.Task[*Job]
	local      *Attempt       // the current attempt, if it is local
	remote     *remoteAttempt // the current attempt, if it is remote
	lastReport *attemptReport // nil: none, or it was OK and the body has the result
	counted    bool           // in FastQueue.pending
	finished   bool           // the task has ended; Job.End follows
	leader     *Job           // for a second handle: the Job that is the task
	cause      error          // the job's error if there is no lastReport, such as why it was cancelled

	unreadIn atomic.Pointer[FastQueue] // the queue that counts the job's error as unread, if any; not under its mu
}

// attemptReport is the report of an attempt, with the node that ran it.
type attemptReport struct {
	wire.Report

	node string
}

// Listener is notified when a Job has ended. JobEnded must not block.
type Listener interface{ JobEnded(j *Job) }

// waiter is one goroutine that waits for a Job.
type waiter struct{ c chan struct{} } // 1: End never blocks

// Init initializes j. h is the action, a distgear.Handler. s may be shared between jobs, and must
// not change any more.
func (j *Job) Init(s *Spec, id string, h any, b Body) {
	j.spec, j.id, j.handler, j.body = s, id, h, b
}

// Spec returns the task's options, with its ID.
func (j *Job) Spec() Spec {
	s := *j.spec
	s.ID = j.id
	return s
}

// Body returns the typed part of the task.
func (j *Job) Body() Body { return j.body }

// Kind returns the name of the action.
func (j *Job) Kind() string { return j.spec.Kind }

// Label names the task's action in errors. A job that was found by its ID does not know the action,
// and names the task instead.
func (j *Job) Label() string {
	if j.spec.Kind == "" {
		return "task " + j.ID()
	}
	return j.spec.Kind
}

// Title names the task in errors, with its action if that is known.
func (j *Job) Title() string {
	if j.spec.Kind == "" {
		return j.Label()
	}
	return "task " + j.ID() + " of " + j.spec.Kind
}

// idempotencyKey returns the key of a task in a FastQueue, or "" if the task has no ID.
func (j *Job) idempotencyKey() string {
	if j.spec.Sums == "" {
		return j.id
	}
	return j.id + ids.Mark(j.spec.Sums.First())
}

// SetID gives an ID to a task that has none. A queue may call it before the job is shared.
func (j *Job) SetID(id string) { j.id = id }

// ID returns the task's ID, or else the name that it got when it was accepted.
func (j *Job) ID() string {
	if j.id != "" {
		return j.id
	}
	return j.name.String()
}

// AppendInput appends the encoded input.
func (j *Job) AppendInput(b []byte) ([]byte, error) { return j.body.AppendInput(b) }

// Report ends j with a node's report. It does not keep the bytes of rep.
func (j *Job) Report(api *nodeapi.Node, rep *wire.Report, node string) {
	if rep.Outcome == wire.OK {
		j.End(j.body.SetResult(rep.Payload))
		return
	}

	failure := *rep
	if j.spec.Backoff.Allows(int(j.spec.Retries), 1) && !j.spec.Idempotent && fault.NeedsIdempotence(rep) {
		failure = fault.WithNotRetried(failure)
	}
	j.End(api.ReportError(failure, node, j.Label()))
}

// CancelledError returns the error of a cancelled task. rep is the report of its last attempt, or
// nil; its error is included only if the outcome is a failure. attempts counts reported attempts.
func (j *Job) CancelledError(api *nodeapi.Node, outcome taskqueue.Outcome, attempts int, rep *wire.Report, node string) error {
	stopped := rep != nil && rep.Error != nil && rep.Error.Flags&fault.Cancelled != 0
	switch {
	case rep != nil && (outcome == taskqueue.Clean || outcome == taskqueue.Dirty):
		err := api.ReportError(*rep, node, j.Label())
		if errors.Is(err, fault.ErrCancelled) {
			return err
		}
		return fmt.Errorf("%w: %s: %w", fault.ErrCancelled, j.Title(), err) // it had failed by itself

	case outcome == taskqueue.NeverRan && (attempts == 0 || attempts == 1 && stopped):
		return api.ReportError(fault.NeverRan(fmt.Errorf("%w: it had not started", fault.ErrCancelled), fault.Cancelled), "", j.Label())
	}
	return fmt.Errorf("%w: %s", fault.ErrCancelled, j.Title())
}

// JobEnded implements Listener. It ends a second handle with the outcome of the first.
func (j *Job) JobEnded(leader *Job) {
	if err := leader.Err(); err != nil {
		j.End(err)
		return
	}
	j.End(j.body.CopyResult(leader.body))
}

// End ends j; only the first call counts. With a nil err, the body must have the result.
func (j *Job) End(err error) {
	j.mu.Lock()
	if j.hasEnded.Load() {
		j.mu.Unlock()
		return
	}

	j.err = err
	j.hasEnded.Store(true)
	w, ended, listeners := j.waiter, j.ended, j.listeners
	j.waiter, j.listeners = nil, nil
	j.mu.Unlock()

	if w != nil {
		w.c <- struct{}{}
	}
	if ended != nil {
		close(ended)
	}
	for _, l := range listeners {
		l.JobEnded(j)
	}
}

// HasEnded reports whether j has ended.
func (j *Job) HasEnded() bool { return j.hasEnded.Load() }

// Err returns why j has failed. It returns nil before j has ended.
func (j *Job) Err() error {
	if !j.hasEnded.Load() {
		return nil
	}
	if j.err != nil {
		j.noteRead()
	}
	return j.err
}

// Wait waits until j, a job of q, has ended, or returns the cause of ctx if that ends first. A task that waits
// for another lends its slot meanwhile.
//
// waiters is a pool of channels for Wait. Each executor has its own, because a bubble of
// testing/synctest cannot use the channels of another.
func (j *Job) Wait(ctx context.Context, q Queue, waiters *sync.Pool) error {
	if j.hasEnded.Load() || j.inlineWorker != nil && ctx.Done() == nil && j.inlineWorker.runInline(&j.first) && j.hasEnded.Load() {
		return nil
	}

	if c := callerOf(ctx); c.isWork {
		c.expect(q, []*Job{j})
		return Await(ctx, q, j.Done())
	}

	ExpectUnseen(q, j)
	j.mu.Lock()
	if j.waiter != nil || j.hasEnded.Load() {
		j.mu.Unlock()
		return Await(ctx, q, j.Done())
	}

	w, ok := waiters.Get().(*waiter)
	if !ok {
		w = &waiter{make(chan struct{}, 1)}
	}
	j.waiter, j.isAwaited = w, true
	j.mu.Unlock()

	err := j.wait(ctx, w)
	waiters.Put(w)
	return err
}

// wait is Wait for the goroutine that has set j.waiter. It leaves w empty, for reuse.
func (j *Job) wait(ctx context.Context, w *waiter) error {
	end := ctx.Done()
	if end == nil {
		<-w.c
		return nil
	}

	select {
	case <-w.c:
		return nil
	case <-end:
	}

	j.mu.Lock()
	mine := j.waiter == w
	if mine {
		j.waiter = nil
	}
	j.mu.Unlock()

	if mine {
		return context.Cause(ctx)
	}
	<-w.c // End has taken w and is about to send
	return nil
}

// Done returns a channel that is closed when j has ended.
func (j *Job) Done() <-chan struct{} {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.isAwaited = true
	if j.ended == nil {
		j.ended = make(chan struct{})
		if j.hasEnded.Load() {
			close(j.ended)
		}
	}
	return j.ended
}

// Notify notifies l when j ends, or at once if it has ended.
func (j *Job) Notify(l Listener) {
	j.mu.Lock()
	over := j.hasEnded.Load()
	if !over {
		j.listeners, j.isAwaited = append(j.listeners, l), true
	}
	j.mu.Unlock()

	if over {
		l.JobEnded(j)
	}
}

// SetProgress records the task's progress.
func (j *Job) SetProgress(done, total int64) {
	j.total.Store(total)
	j.done.Store(done)
}

// SendProgress implements runner.ProgressSink for the job of a FastQueue.
func (j *Job) SendProgress(p wire.Progress) {
	if p.Counted {
		j.SetProgress(p.Done, p.Total)
	}
	if p.Value != "" {
		value := p.Value // a copy, so that only a value allocates
		j.checkpoint.Store(&value)
	}
}

// lastValue returns the value from which the next attempt goes on, or "".
func (j *Job) lastValue() string {
	if value := j.checkpoint.Load(); value != nil {
		return *value
	}
	return ""
}

// Progress returns the latest recorded progress.
func (j *Job) Progress() (done, total int64) {
	if j.progressFrom != nil {
		return j.progressFrom.Progress()
	}
	return j.done.Load(), j.total.Load()
}

package tasks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/cron"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/nodeapi"
)

// DurableQueue is the Queue whose tasks are in the ledger. They outlive this process, and any node
// can find them by their IDs. Large inputs and results are in the broker's object store.
//
// A task is in the ledger at most once for its ID, however often it is sent, also across sessions.
// A job ends with its task's outcome, on whichever node it was submitted or found. When the
// session is lost, running attempts are cancelled and waiting ones dropped: the ledger leases
// their tasks to other nodes.
//
// A submission whose context ends while the session is lost fails with fault.ErrUnknown. A job
// also ends without its task's outcome when the node leaves or the executor is destroyed.
type DurableQueue struct {
	q              *ledgerQueue
	refuseWhenFull bool

	closed atomic.Bool
}

// NewDurableQueue returns a handle of an executor's queue in the ledger. Limits other than the zero
// value are sent to the ledger, where the latest ones apply. With refuse, submitting to a full
// queue fails instead of waiting. NewDurableQueue does no I/O. The node must not be alone.
func NewDurableQueue(node *nodeapi.Node, name string, l Limits, refuse bool) *DurableQueue {
	q := node.Value(ledgerQueueKey{name}, func() any { return newLedgerQueue(node, name) }).(*ledgerQueue) //nolint:forcetypeassert // nobody else has the key
	if l != (Limits{}) {
		q.mu.Lock()
		q.limits, q.limitsSent = l, false
		q.flush()
		q.unlock()
	}
	return &DurableQueue{q: q, refuseWhenFull: refuse}
}

type ledgerQueueKey struct{ name string }

// ledgerQueue is what all DurableQueues of one executor at one node share: the tasks that the node
// submits and watches, and the attempts that are leased to it.
//
// Submitters, workers, timers and the goroutine that delivers the ledger's outputs all take the
// same steps: lock mu, record what is to be sent, call flush, call unlock. Only a few operations
// of each sort are unanswered at a time, so whatever comes meanwhile travels together.
//
// Entries and batch watches outlive a session and are sent again in the next one. Leases, reports
// and progress end with their session. While reports are unsent or unanswered, the queue holds the
// node once (nodeapi.Execution.Hold).
//
// Methods that do not lock mu themselves need it held. mu comes before Worker.mu. Jobs end only
// after mu is released (afterUnlock), because their listeners may call the queue.
type ledgerQueue struct {
	node   *nodeapi.Node
	name   string
	origin uint64 // random prefix of generated task IDs
	serial atomic.Uint64
	obj    *ledger.Object
	ctx    context.Context // until the node has left
	cancel context.CancelCauseFunc

	mu         sync.Mutex
	session    machine.Session // in which it is open, and which all below that was sent means; 0: none
	opening    bool            // somebody opens it
	limits     Limits
	limitsSent bool  // in this session
	leftErr    error // set when the node begins to leave

	unsent   entryQueue               // tasks to be submitted
	inFlight []*submitOp              // unanswered submissions, oldest first
	entries  map[string]*durableEntry // by ID: the tasks that this node submits or watches
	pending  int                      // entries of tasks that this node submitted
	idle     chan struct{}            // closed when pending is 0; nil: nobody waits
	batches  map[*batchWatch]struct{}

	workers       []*durableWorker
	leases        map[uint64]*durableAttempt // the valid leases, by task number
	offerSent     bool                       // the current offer was sent, or there is none
	offerInFlight bool                       // an offer is unanswered

	reports         []reportList  // unsent; the last list may still grow
	lingering       bool          // reports are held back: see reportLinger
	lingerTimer     *time.Timer   // calls endLinger; nil before the first use
	reportsInFlight int           // unanswered lists of reports
	reportsDone     chan struct{} // closed when all reports are answered; nil: nobody waits

	returned      []byte                   // encoded leases to be given back
	progress      map[uint64]leaseProgress // unsent, by task number
	progressTimer *time.Timer              // calls sendProgress; nil before the first use
	progressArmed bool

	buf      []byte         // scratch
	deferred []deferredCall // to be called by unlock
}

// deferredCall is a call that waits until mu is released. Most end a job; for the others j is nil.
type deferredCall struct {
	j    *Job
	call func(j *Job)
}

func newLedgerQueue(node *nodeapi.Node, name string) *ledgerQueue {
	q := &ledgerQueue{
		node:       node,
		name:       name,
		origin:     rand.Uint64(),
		limitsSent: true,
		offerSent:  true,
		entries:    map[string]*durableEntry{},
		batches:    map[*batchWatch]struct{}{},
		leases:     map[uint64]*durableAttempt{},
		progress:   map[uint64]leaseProgress{},
	}
	q.ctx, q.cancel = context.WithCancelCause(context.Background())
	q.obj = node.Ledger.Object(proto.KindExecutor, name, 0, q)
	node.AddListener((*durableListener)(q))
	return q
}

// newTaskID returns an ID for a task that has none.
func (q *ledgerQueue) newTaskID() string {
	return strconv.FormatUint(q.origin, 36) + "." + strconv.FormatUint(q.serial.Add(1), 36)
}

// unlock wakes the goroutines whose wait is over, unlocks mu, and makes the deferred calls.
func (q *ledgerQueue) unlock() {
	if q.pending == 0 && q.idle != nil {
		close(q.idle)
		q.idle = nil
	}
	if q.reportsInFlight == 0 && len(q.reports) == 0 && q.reportsDone != nil {
		close(q.reportsDone)
		q.reportsDone = nil
	}

	ended := q.deferred
	q.deferred = nil
	q.mu.Unlock()

	for _, x := range ended {
		x.call(x.j)
	}
}

// afterUnlock defers call(j) until mu is released.
func (q *ledgerQueue) afterUnlock(j *Job, call func(*Job)) {
	q.deferred = append(q.deferred, deferredCall{j, call})
	// failJob ends a job with an error after mu is released.
}

// needsSession reports whether the queue has anything to send or to wait for.
func (q *ledgerQueue) failJob(j *Job, err error) { q.afterUnlock(j, func(j *Job) { j.End(err) }) }

// needsSession tells whether a session is needed.
func (q *ledgerQueue) needsSession() bool {
	return q.leftErr == nil && (len(q.entries)+len(q.batches)+len(q.workers) > 0 || q.unsent.len() > 0 || !q.limitsSent || len(q.returned) > 0)
	// flush sends all that can be sent now, or opens the executor if that must come first.
}

// flush sends what can be sent. It is called with mu held.
func (q *ledgerQueue) flush() {
	if q.session == 0 {
		if q.needsSession() && !q.opening {
			q.opening = true
			q.node.Pool.Go((*opener)(q))
		}

		return
	}
	if !q.limitsSent {
		q.limitsSent = true
		q.send(nil, configureOp(q.limits))
	}
	q.flushReports()
	q.flushOffer()
	q.flushSubmissions()
	// send sends an operation in the current session. If that fails, the operation is dropped.
}

// send sends an operation. What is not sent now is not sent in this session.
func (q *ledgerQueue) send(r ledger.Receiver, op proto.Op) {
	_, err := q.obj.Start(q.session, r, op)
	q.retryIfOverloaded(err)
	// retryIfOverloaded schedules another flush after ledger.ErrOverloaded. Other errors mean that the
	// session is over, which handleLost deals with.
}

// retryIfOverloaded has what could not be sent sent later, if it can. With all other errors
// the session is over: Lost will come, or has.
func (q *ledgerQueue) retryIfOverloaded(err error) {
	if errors.Is(err, ledger.ErrOverloaded) {
		time.AfterFunc(50*time.Millisecond, q.lockAndFlush)
	}
}

func (q *ledgerQueue) lockAndFlush() {
	q.mu.Lock()
	q.flush()
	q.unlock()
}

// opener opens the queue in the session there is.
type opener ledgerQueue

// Run implements runner.Task.
func (o *opener) Run() {
	q := (*ledgerQueue)(o)
	of, err := q.obj.Open(q.ctx)
	q.mu.Lock()
	q.opening = false
	if now, ok := q.node.Ledger.Session(); err == nil && (!ok || now != of) { // lost, and Lost may have been told before
		q.flush()
		q.unlock()
		return
	}
	if err != nil {
		q.handleOpenError(err)
		q.unlock()
		return
	}
	q.session = of
	q.limitsSent = q.limits == Limits{}
	q.offerSent = len(q.workers) == 0
	for _, e := range q.entries {
		if e.state == entryAccepted {
			q.sendWatch(e)
		}
	}
	for b := range q.batches {
		b.send()
	}
	q.flush()
	q.unlock()
	// handleOpenError fails all submissions and watches because the executor cannot be opened. If
	// there are workers, it tries again in a second.
}

// handleOpenError is what becomes of who waits when the queue cannot be opened.
func (q *ledgerQueue) handleOpenError(err error) {
	err = q.userError("open", err) // durableListener.Left ends them
	if q.leftErr != nil || errors.Is(err, fault.ErrLeft) {

		return // Left tells them
	}
	for e := q.unsent.pop(); e != nil; e = q.unsent.pop() {
		q.drop(e, err)
	}
	for _, e := range q.entries {
		q.forget(e)
		e.eachJob(func(j *Job) { q.failJob(j, err) })
	}
	for b := range q.batches {
		delete(q.batches, b)

		q.afterUnlock(nil, func(*Job) { b.done(BatchEnd{Err: err}) })
	}
	if len(q.workers) > 0 {
		q.node.Logger.Error("an executor cannot be worked for; it is tried again", "executor", q.name, "err", err)
		time.AfterFunc(time.Second, q.lockAndFlush)
	}
}

// Lost implements ledger.Sink.
func (q *ledgerQueue) Lost() {
	q.mu.Lock()
	q.session = 0
	var again []*durableEntry
	for _, b := range q.inFlight {
		for _, e := range b.entries {
			switch {
			case e.state != entrySent:
			case e.abandoned != nil:
				q.drop(e, fmt.Errorf("%w: submitting task %s: the session with the hub was lost", fault.ErrUnknown, e.id))
			default:
				e.state = entryUnsent
				again = append(again, e)
			}

		}
	}
	q.unsent.pushFront(again...)
	q.inFlight = nil
	q.dropLeases()
	q.flush()
	q.unlock()
}

// Event implements ledger.Sink.
func (q *ledgerQueue) Event(o *proto.Output) {
	q.mu.Lock()
	defer q.unlock()
	if o.Code == machine.Gone {
		q.handleDestroyed()
		return
	}
	if o.Code != machine.Message {
		return
	}
	var err error
	switch taskqueue.Code(o.Aux) {
	case taskqueue.StartTask:
		err = q.handleLease(o.Num, o.Val)
	case taskqueue.RecallLease, taskqueue.StopTask:
		err = q.handleRecall(taskqueue.Code(o.Aux), o.Val)
	case taskqueue.TaskFinished:
		err = q.handleFinished(o.Val)
	case taskqueue.TaskProgressed:
		var a taskqueue.ProgressNotice
		if a, err = taskqueue.ParseProgressNotice(o.Val); err == nil {
			if e := q.entries[a.ID]; e != nil {
				e.eachJob(func(j *Job) { j.SetProgress(a.Done, a.Total) })
			}
		}
	case taskqueue.TaskRefused:
		err = q.handleRefusal(o.Val)
	case taskqueue.AskNextTime:
		err = q.next(o.Val)
	}
	if err != nil {
		q.node.Logger.Warn("dropped a malformed word of the ledger; does the hub have another version?", "executor", q.name, "err", err)
	}
	// handleDestroyed fails the tasks that were lost with a destroyed executor.
}

// handleDestroyed takes up that the queue was destroyed for everybody: what it held is lost.
func (q *ledgerQueue) handleDestroyed() {
	err := fmt.Errorf("%w: executor %q was destroyed, and its tasks with it", fault.ErrUnknown, q.name)
	q.session, q.inFlight = 0, nil
	q.dropLeases()
	for _, e := range q.entries {
		if e.state == entrySent {
			q.drop(e, err)
			continue
		}
		if e.state == entryAccepted {
			q.forget(e)
			e.eachJob(func(j *Job) { q.failJob(j, err) })
		}
	}
	old := q.obj
	q.obj = q.node.Ledger.Object(proto.KindExecutor, q.name, 0, q)
	old.Close()
	q.flush()
}

// next answers when a schedule is due after a time.
func (q *ledgerQueue) next(b []byte) error {
	a, err := taskqueue.ParseNextTimeQuery(b)
	if err != nil {
		return err
	}
	next, bad := cron.After(a.Timetable, a.Last, a.After)
	if bad != nil { // next is tasks.CannotTell
		q.node.Logger.Error("a schedule cannot be read here; another node is asked", "executor", q.name, "schedule", a.Name, "err", bad)
	}
	op := proto.Op{Verb: proto.VerbScheduleNext, Key: []byte(a.Name), A: uint64(a.Last), B: uint64(next)}
	_, _ = q.obj.Start(0, nil, op) // in the session that was asked, or another is
	return nil
}

// userError says an error of the client in the words of users.
func (q *ledgerQueue) userError(what string, err error) error {
	kind, mismatch := errors.AsType[*ledger.KindError](err)
	switch {
	case mismatch:
		return fmt.Errorf("%w: executor %q: %w: use another name", fault.ErrInvalid, q.name, kind)
	case errors.Is(err, ledger.ErrClosed):
		return fault.ErrLeft
	case errors.Is(err, ledger.ErrLost):
		return fmt.Errorf("%w: %s of executor %q: the session with the hub was lost", fault.ErrUnknown, what, q.name)
	case errors.Is(err, ledger.ErrOverloaded):
		return fmt.Errorf("%s of executor %q: %w", what, q.name, ledger.WrapOverloaded(fault.ErrOverloaded, err))
	case errors.Is(err, ledger.ErrTooLarge):
		return fmt.Errorf("%w: %s of executor %q: more than %d bytes", fault.ErrInvalid, what, q.name, ledger.MaxOpSize)
	case errors.Is(err, ledger.ErrGone):
		return fmt.Errorf("%w: %s of executor %q: it was destroyed", fault.ErrUnknown, what, q.name)
	}
	return err
	// do sends an idempotent operation and waits for its answer. what names the operation in errors.
}

// do sends one operation, which may be done twice, and waits for its answer.
// Refused is the error that it says.
func (q *ledgerQueue) do(ctx context.Context, what string, op proto.Op) error {
	q.mu.Lock()
	obj, left := q.obj, q.leftErr
	q.mu.Unlock()
	if left != nil {

		return left
	}
	a, err := obj.Do(ctx, op, true)
	switch {
	case err != nil:
		return q.userError(what, err)
	case a.Code == machine.Refused:
		if err = taskError(taskqueue.ErrorFromNumber(a.Aux)); err == nil {
			err = fault.ErrInvalid
		}
		return fmt.Errorf("%w: %s of executor %q", err, what, q.name)
	case a.Code == machine.Invalid:
		return fmt.Errorf("%w: %s of executor %q", fault.ErrInvalid, what, q.name)
	}
	return nil
	// taskError converts an error of package taskqueue into the one that users see.
}

// taskError is an error of the machine in the words of users.
func taskError(err error) error {
	switch {
	case errors.Is(err, taskqueue.ErrConflict):
		return fault.ErrConflict
	case errors.Is(err, taskqueue.ErrFull):
		return ErrFull
	case errors.Is(err, taskqueue.ErrNoTask):
		return ErrNoTask
	case errors.Is(err, taskqueue.ErrInvalid):
		return fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}
	return err
	// durableListener is the ledgerQueue as a nodeapi.Listener.
}

// guest is the queue as its node sees it.
type durableListener ledgerQueue

// Leaving implements nodeapi.Listener. It fails unsent submissions and closes the workers.
func (l *durableListener) Changed() {}

// Leaving implements nodeapi.Listener.
func (l *durableListener) Leaving() {
	q := (*ledgerQueue)(l)
	q.mu.Lock()
	q.leftErr = fault.ErrLeft
	for e := q.unsent.pop(); e != nil; e = q.unsent.pop() {
		q.drop(e, q.leftErr)
	}

	workers := q.workers
	q.unlock()
	for _, dw := range workers {
		dw.w.Close()
	}
	// Left implements nodeapi.Listener. It ends all jobs and batch watches.
}

// Left implements nodeapi.Listener.
func (l *durableListener) Left() {

	q := (*ledgerQueue)(l)
	q.cancel(fault.ErrLeft)
	q.mu.Lock()
	for _, t := range []*time.Timer{q.progressTimer, q.lingerTimer} {
		if t != nil {
			t.Stop()

		}
	}
	for _, e := range q.entries {
		err := fmt.Errorf("%w: task %s goes on without this node: find it by its ID from another", fault.ErrLeft, e.id)
		if e.state != entryAccepted {
			err = fmt.Errorf("%w: submitting task %s: %w", fault.ErrUnknown, e.id, fault.ErrLeft)
		}

		q.drop(e, err)
	}
	for b := range q.batches {
		q.afterUnlock(nil, func(*Job) { b.done(BatchEnd{Err: fault.ErrLeft}) })
	}
	clear(q.batches)
	q.unlock()
}

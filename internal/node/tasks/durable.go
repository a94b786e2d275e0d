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

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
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

func (d *DurableQueue) nesting() nestingQueue { return d.q }

func (q *ledgerQueue) crewOfNode() *crew { return q.crew }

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
	crew   *crew
	name   string
	origin uint64 // random prefix of generated task IDs
	serial atomic.Uint64
	exec   *ledger.Executor

	// startTransfer starts fetching an attempt's input or storing its result. Tests delay it.
	startTransfer func(runner.Task)

	mu         sync.Mutex
	limits     Limits
	limitsSent bool  // in this session
	leaving    bool  // the node has begun to leave
	needingAll int   // calls of needAll that are not done
	leftErr    error // set when it has no running work any more

	lanes    []*submitLane            // by nesting.depth
	entries  map[string]*durableEntry // by ID: the tasks that this node submits or watches
	pending  int                      // entries of tasks that this node submitted
	idle     chan struct{}            // closed when isIdle reports true; nil while no caller waits
	answered chan struct{}            // closed when expectsAnswers reports false; nil while Leave does not wait
	fetching map[chan struct{}]bool   // for each result that is being fetched; closed when its job has ended
	batches  map[*batchWatch]struct{}

	retryArmed bool            // a timer will call retry
	unwatched  []*durableEntry // entries whose watch was refused with ledger.ErrOverloaded

	workers       []*durableWorker
	leases        map[uint64]*durableAttempt   // the valid leases, by task number
	offerSent     bool                         // the current offer was sent, or there is none
	offerInFlight bool                         // an offer is unanswered
	keyLabels     []string                     // of the last offer
	withdrawing   bool                         // the last worker is gone; see flushWithdrawal
	lastPart      uint32                       // of a worker
	changed       map[*durableAttempt]struct{} // attempts whose condition is unsent

	uploads         int           // large results that are being stored; each holds the node
	reports         []reportList  // unsent; the last list may still grow
	lingering       bool          // reports are held back: see reportLinger
	lingerTimer     *time.Timer   // calls endLinger; nil before the first use
	reportsInFlight int           // unanswered lists of reports
	holdsNode       bool          // Leave waits for the unsent and unanswered reports
	settled         chan struct{} // closed when isSettled; nil: nobody waits

	returned      []byte                   // encoded leases to be given back
	progress      map[uint64]leaseProgress // unsent, by task number
	progressTimer *time.Timer              // calls sendProgress; nil before the first use
	progressArmed bool

	buf      []byte         // scratch
	deferred []deferredCall // to be called by unlock
	calling  int            // goroutines that are making deferred calls
}

// deferredCall is a call that waits until mu is released. Most end a job; for the others j is nil.
type deferredCall struct {
	j    *Job
	call func(j *Job)
}

func newLedgerQueue(node *nodeapi.Node, name string) *ledgerQueue {
	q := &ledgerQueue{
		node:          node,
		crew:          crewOf(node),
		startTransfer: node.Pool.Go,
		name:          name,
		origin:        rand.Uint64(),
		limitsSent:    true,
		offerSent:     true,
		entries:       map[string]*durableEntry{},
		batches:       map[*batchWatch]struct{}{},
		leases:        map[uint64]*durableAttempt{},
		progress:      map[uint64]leaseProgress{},
		changed:       map[*durableAttempt]struct{}{},
	}

	q.exec = node.Ledger.Executor(ledger.ExecutorConfig{
		Name:       name,
		Pool:       node.Pool,
		Logger:     node.Logger,
		Lock:       q.mu.Lock,
		Unlock:     q.unlock,
		Needed:     q.needsSession,
		Opened:     q.handleOpened,
		OpenFailed: q.handleOpenError,
		Lost:       q.handleLost,
		Destroyed:  q.handleDestroyed,
		Message:    q.handleMessage,
	})
	node.AddListener((*durableListener)(q))
	q.crew.addDurableQueue(q)
	return q
}

// newTaskID returns an ID for a task that has none.
func (q *ledgerQueue) newTaskID() string {
	return strconv.FormatUint(q.origin, 36) + "." + strconv.FormatUint(q.serial.Add(1), 36)
}

// unlock wakes the goroutines whose wait is over, unlocks mu, and makes the deferred calls.
func (q *ledgerQueue) unlock() {
	ended := q.deferred
	q.deferred = nil
	if len(ended) > 0 {
		q.calling++
	}

	if q.idle != nil && q.isIdle() {
		close(q.idle)
		q.idle = nil
	}
	if q.answered != nil && !q.expectsAnswers() {
		close(q.answered)
		q.answered = nil
	}
	if q.settled != nil && q.isSettled() {
		close(q.settled)
		q.settled = nil
	}
	q.mu.Unlock()
	if len(ended) == 0 {
		return
	}

	for _, x := range ended {
		x.call(x.j)
	}

	q.mu.Lock()
	q.calling--
	q.unlock()
}

// isIdle reports whether the tasks that this node submitted have ended, and so have their jobs: unlock
// is not about to end one, and none waits for its result.
func (q *ledgerQueue) isIdle() bool { return q.pending == 0 && q.calling == 0 && len(q.fetching) == 0 }

// afterUnlock defers call(j) until mu is released.
func (q *ledgerQueue) afterUnlock(j *Job, call func(*Job)) {
	q.deferred = append(q.deferred, deferredCall{j, call})
}

// failJob ends a job with an error after mu is released.
func (q *ledgerQueue) failJob(j *Job, err error) { q.afterUnlock(j, func(j *Job) { j.End(err) }) }

// needsSession reports whether the queue has anything to send or to wait for.
func (q *ledgerQueue) needsSession() bool {
	return q.leftErr == nil && (len(q.entries)+len(q.batches)+len(q.workers) > 0 || !q.limitsSent || len(q.returned) > 0)
}

// flush sends all that can be sent now, or opens the executor if that must come first.
func (q *ledgerQueue) flush() {
	if !q.exec.EnsureOpen() {
		return
	}

	if !q.limitsSent {
		q.limitsSent = true
		q.exec.Send(configureOp(q.limits))
	}
	q.flushReports()
	q.flushOffer()
	q.flushWithdrawal()
	q.flushSubmissions()
}

// retryIfOverloaded schedules a retry after ledger.ErrOverloaded. Other errors mean that the
// session is over, which handleLost deals with.
func (q *ledgerQueue) retryIfOverloaded(err error) {
	if errors.Is(err, ledger.ErrOverloaded) && !q.retryArmed {
		q.retryArmed = true
		time.AfterFunc(50*time.Millisecond, q.retry)
	}
}

// retry sends everything that the session refused because it was overloaded.
func (q *ledgerQueue) retry() {
	q.mu.Lock()
	defer q.unlock()

	unwatched := q.unwatched
	q.retryArmed, q.unwatched = false, nil
	if q.exec.Session() != 0 { // otherwise handleOpened sends all watches
		for _, e := range unwatched {
			if q.entries[e.id] == e && e.state == entryAccepted {
				q.sendWatch(e)
			}
		}
		for b := range q.batches {
			if b.session == 0 {
				b.send()
			}
		}
	}
	q.flush()
}

// handleOpened sends to a new session all that outlives sessions.
func (q *ledgerQueue) handleOpened() {
	q.limitsSent = q.limits == Limits{}
	q.offerSent, q.withdrawing = len(q.workers) == 0, false

	q.unwatched = nil
	for _, e := range q.entries {
		if e.state == entryAccepted {
			q.sendWatch(e)
		}
	}
	for b := range q.batches {
		b.send()
	}
	q.flush()
}

// handleOpenError fails all submissions and watches because the executor cannot be opened. If
// there are workers, it asks for another try.
func (q *ledgerQueue) handleOpenError(err error) (retry bool) {
	err = q.userError("open", err)
	if q.leftErr != nil || errors.Is(err, fault.ErrLeft) {
		return false // durableListener.Left ends them
	}

	q.dropUnsent(err)
	for _, e := range q.entries {
		q.forget(e)
		e.eachJob(func(j *Job) { q.failJob(j, err) })
	}
	for b := range q.batches {
		delete(q.batches, b)
		q.afterUnlock(nil, func(*Job) { b.done(BatchEnd{Err: err}) })
	}

	if len(q.workers) == 0 {
		return false
	}
	q.node.Logger.Error("an executor cannot be worked for; it is tried again", "executor", q.name, "err", err)
	return true
}

// handleLost queues unanswered submissions for the next session, and drops the leases.
func (q *ledgerQueue) handleLost() (unlocked func()) {
	for _, lane := range q.lanes {
		var again []*durableEntry
		for _, b := range lane.inFlight {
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
		lane.unsent.pushFront(again...)
		lane.setInFlight(nil)
	}

	q.dropLeases()
	return nil
}

// handleMessage handles a message of the ledger. It returns an error if the message is malformed.
func (q *ledgerQueue) handleMessage(o *proto.Output) (err error) {
	q.mu.Lock()
	defer q.unlock()

	switch taskqueue.Code(o.Aux) {
	case taskqueue.StartTask:
		err = q.handleLease(o.Num, o.Val, o.Key)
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
	case taskqueue.SubmissionWaits:
		q.handleSubmissionWaits(o.Num)
	case taskqueue.AskNextTime:
		err = q.exec.AnswerNextTime(o.Val)
	}
	return err
}

// handleDestroyed fails the tasks that were lost with a destroyed executor.
func (q *ledgerQueue) handleDestroyed() {
	err := fmt.Errorf("%w: executor %q was destroyed, and its tasks with it", fault.ErrUnknown, q.name)
	for _, lane := range q.lanes {
		lane.setInFlight(nil)
	}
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
}

// userError converts an error of package ledger into the one that users see. what names the
// operation. It does not need mu.
func (q *ledgerQueue) userError(what string, err error) error {
	return ledger.UserError(err, ledger.Wording{
		Subject: fmt.Sprintf("%s of executor %q", what, q.name),
		Mismatch: func(kind *ledger.KindError) error {
			return fmt.Errorf("%w: executor %q: %w: use another name", fault.ErrInvalid, q.name, kind)
		},
	})
}

// do sends an idempotent operation and waits for its answer. what names the operation in errors.
func (q *ledgerQueue) do(ctx context.Context, what string, op proto.Op) error {
	q.mu.Lock()
	left := q.leftErr
	q.mu.Unlock()
	if left != nil {
		return left
	}

	a, err := q.exec.Object().Do(ctx, op, true)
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
}

// taskError converts an error of package taskqueue into the one that users see.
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
}

// Package tasks is a node's side of executors: their queues, their workers, and the tasks that
// travel between them. Package executor is the typed surface.
//
//	q := tasks.NewFastQueue(node, "render", limits, false)
//	leave := q.AddWorker(w)   // w runs the tasks that q leases to it
//	err := q.Submit(ctx, job) // job.End is called when the task has ended
//
// A Job is a task as its submitter sees it. A Queue holds the tasks of one executor: a FastQueue
// in this process, a DurableQueue in the ledger. A queue leases a task to a Worker as an Attempt.
// A Worker has the slots of one call of Work; all queues of the executor share them.
//
// # Guarantees
//
// A Job ends once. A Worker runs at most as many attempts at once as it has slots, first come first
// served; waiting attempts need no goroutine. An attempt that was given back or withdrawn did not
// start.
//
// # Failures
//
// An attempt has the outcomes of any command: OK, failed clean, failed dirty, never ran, unknown.
//
// # Files
//
//   - job.go, attempt.go, worker.go: the types above
//   - limits.go: attempts of actions that have limits of their own
//   - worker_conditions.go, worker_stop.go: attempts that wait or hang, and how a worker stops
//   - nesting.go: tasks that wait for tasks
//   - fast.go, fast_effects.go: FastQueue, and how it carries out its machine's decisions
//   - fast_leave.go, durable_leave.go: what the queues do while their node leaves
//   - fast_bypass.go: the short path for plain tasks of a process that is alone
//   - fast_remote.go, server*.go: the queue's and the worker's side of leases between nodes
//   - frames.go: what these two sides send each other
//   - durable.go: DurableQueue and its session with the ledger
//   - durable_submit.go, durable_watch.go: submitting tasks and waiting for their ends
//   - durable_lanes.go: the tasks on their way to the ledger
//   - durable_work.go: leases and reports of this node's workers
//   - durable_misfit.go: tasks whose values do not fit the types of a worker
//   - durable_progress.go: the progress of their attempts
//   - durable_offers.go: what the ledger is told of those workers, and of awaited tasks
//   - durable_operate.go: limits, schedules and operators' requests
//   - values.go, *_values.go: inputs and results that are too large for a message
//   - sealing.go: encrypted values
//   - inspect.go, fast_inspect.go: queries about executors
//   - observe.go: counters and spans of attempts
package tasks

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/txwork"
)

// The errors of submitting, cancelling and finding.
var (
	ErrFull     = txwork.ErrFull
	ErrShutdown = errors.New("executor: it was shut down and takes no more tasks")
	ErrNoTask   = errors.New("executor: no such task, or its result is not kept any more (see Retain)")
	ErrNoBatch  = errors.New("executor: no task was submitted with this batch, or it is not kept any more (see Retain)")
	ErrParked   = errors.New("executor: the task is parked: it waits for a person, who may retry or cancel it")
)

// NotTaken is the error of a Job that was submitted through a Stream and was not accepted.
type NotTaken struct{ Err error }

// Error implements error.
func (e *NotTaken) Error() string { return e.Err.Error() }

// Unwrap returns why the Job was not accepted.
func (e *NotTaken) Unwrap() error { return e.Err }

// Queue is the queue of an executor. It is safe for concurrent use.
type Queue interface {
	// Submit returns nil when the queue has accepted the task. While the executor is full it
	// waits, or returns ErrFull if the queue is set to refuse. ctx bounds only the wait. After an
	// error j was not accepted, unless the error wraps fault.ErrUnknown.
	Submit(ctx context.Context, j *Job) error

	// SubmitAll submits tasks in order and returns n: the first n were accepted.
	SubmitAll(ctx context.Context, js []*Job) (int, error)

	// Cancel asks for a task to end. j ends at once if the task waits, and otherwise when its
	// running attempt has ended.
	Cancel(j *Job)

	// Find makes j a handle of the existing task with the ID j.ID(): j ends with that task's
	// outcome. It returns ErrNoTask if the task is unknown or forgotten.
	Find(ctx context.Context, j *Job) error

	// WatchBatch calls done once when all tasks of a batch have ended, also if they have ended
	// already. stop ends the watch.
	WatchBatch(ctx context.Context, name string, done func(BatchEnd)) (stop func(), err error)

	// AddWorker offers the slots of a worker. leave removes the worker: attempts that have not
	// started are given back, and leave returns when the running ones have ended or ctx ends.
	AddWorker(w *Worker) (leave func(ctx context.Context))

	// Pause stops leasing tasks; running attempts go on. reason is shown to operators. An empty
	// reason resumes.
	Pause(ctx context.Context, reason string) error

	// Stats counts the tasks and workers.
	Stats(ctx context.Context) (Stats, error)

	// Await waits until all tasks that this process has submitted have ended.
	Await(ctx context.Context) error

	// Close refuses further tasks. With now, a FastQueue ends the tasks that have not started with
	// ErrShutdown, and returns their number. Durable tasks stay in the queue.
	Close(now bool) int

	// nesting returns the same value for all handles of one queue.
	nesting() nestingQueue
}

// BatchEnd sums up the outcomes of the tasks of a batch.
type BatchEnd struct {
	OK, Failed int   // Failed includes cancelled tasks
	Err        error // the batch is not watched any more: the node left, or the outcome is unknown
}

// Stats is the state of an executor in numbers.
type Stats struct {
	Waiting  int           // ready or delayed
	Ready    int           // waiting tasks that could be leased now
	Leased   int           // with a worker: running, or about to
	Parked   int           // waiting for an operator
	Ended    int           // and still known
	Oldest   time.Duration // age of the oldest ready task
	Workers  int
	Slots    int
	Paused   string   // the reason; empty if not paused
	Unserved []string // actions that wait and that no worker offers, at most 16
}

// Limits are the limits of an executor.
type Limits = taskqueue.Limits

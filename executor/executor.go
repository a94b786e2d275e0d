// Package executor distributes tasks over workers. The same program runs on the goroutines of one
// process or on the nodes of a cluster. A task is an action with an input; a [Future] delivers
// its result.
//
//	ex := executor.New(n, "render")                        // cheap, no I/O
//	f, err := executor.Submit(ctx, ex, Render, frame)      // waits only while the executor is full
//	png, err := f.Wait(ctx)
//
//	for png, err := range executor.Map(ctx, ex, Render, slices.Values(frames)) { … }
//
//	err := ex.Work(ctx, 8, Render)                         // elsewhere, or here: until ctx ends
//
// In a process that is alone, an executor without a call of [Executor.Work] runs its tasks itself,
// up to one per processor at a time. In a cluster it needs workers: a task waits until some
// worker offers its action. The queue leases tasks to workers that have free slots, which balances
// the load. Workers may come and go at any time.
//
// A worker runs an action as [distgear.Action.Call] does: Timeout, Heartbeat, Retries, Backoff, Idempotent, Permanent,
// Clean, RetryAfter and panics mean the same. [distgear.IdempotencyKey] is the same in every
// attempt. Action.QueueTimeout does not apply; use [Deadline] instead. If the action of a worker sets a longer
// Timeout than a durable task was submitted with, the longer one counts.
//
// # Guarantees
//
// A future ends once. The attempts of a task do not overlap, unless the task is idempotent and its
// worker was lost. A task that is cancelled before it starts never runs.
//
// Tasks with a higher [Priority] start first. Within a priority, keys take turns, and the tasks of
// one [Key] are leased in the order of their arrival. A task that a worker gives back goes to the
// front of the queue.
//
// A task may wait for other tasks, with its own context. Those then go first within their priority,
// and may use the waiting task's slot and its share of the limits. So nested work ends in any backlog.
//
// Without Config.Durable, each submitting process has its own queue: its tasks end with the
// process, and priorities and the turns of keys apply to each process separately. Limits then allow
// only one submitting node, unless Config.PerProcess is set.
//
// Submitter and action never share mutable memory. Within a process, a value that is safe to copy
// by assignment is passed as it is. Any other input is encoded when it is submitted, and any other
// result when the action returns. In a cluster, an encoded input or result has at most 64 MiB. One
// above [distgear.MaxPayload] (64 KiB for a durable executor) goes through the hub's object store.
//
// # Failures
//
// A failed task returns a [*distgear.RemoteError], as a failed call does. When a worker is lost,
// its idempotent tasks go to other workers. Its other tasks end with [distgear.ErrUnknown], and so
// does a task that has lost three workers, the last one while it ran alone there. [ErrFull], [ErrShutdown] and [distgear.ErrInvalid] from
// a submission mean that the task was not accepted.
package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// Errors that executors return.
var (
	// ErrFull means that the executor is at its Capacity, or has no space to keep another result for
	// Retain. The task was not accepted.
	ErrFull = tasks.ErrFull

	// ErrShutdown means that the executor was shut down and did not accept the task. A task that
	// ends with this error never ran.
	ErrShutdown = tasks.ErrShutdown

	// ErrNoTask means that no task has the ID, or that its result is no longer retained.
	ErrNoTask = tasks.ErrNoTask

	// ErrNoBatch means that no task was submitted with a [Batch], or that the batch is no longer retained.
	ErrNoBatch = tasks.ErrNoBatch

	// ErrNoSchedule means that the executor has no schedule of that name. Such an error also
	// matches distgear.ErrInvalid.
	ErrNoSchedule = tasks.ErrNoSchedule

	// ErrParked means that the task waits for an operator.
	ErrParked = tasks.ErrParked
)

// Config configures an executor. The zero value is ready to use. Within a process, a different
// Config for the same name is refused.
//
// Nodes may differ about a durable executor. Each of its limits, retentions and Sticky is then as
// the node says that has set it last. A zero field does not lift what an attached node has set.
type Config struct {
	// Durable keeps the tasks in the cluster's ledger, so that an accepted task survives its
	// submitter, the workers and the hub. Submissions return [distgear.ErrInvalid] if neither a hub
	// nor this process has a directory for them: see [distgear.Config.Dir].
	Durable bool

	// Capacity limits the number of tasks that have not ended; zero means 1 000 000. Further
	// submissions wait. What tasks submit may exceed it, by as much again for each level of nesting.
	Capacity int

	// Refuse makes a submission beyond Capacity fail with ErrFull instead of waiting.
	Refuse bool

	Rate        float64 // attempts that may start per second; zero means no limit
	Concurrency int     // concurrent attempts, over all workers; zero means no limit
	KeyRate     float64 // as Rate, for the tasks of each Key

	// KeyConcurrency is as Concurrency, for the tasks of each Key. With 1 they run in their order: a task
	// that waits for its next attempt, or is parked after one, keeps the later ones waiting.
	KeyConcurrency int

	// PerProcess says that the four limits above are meant for each submitting process, if the executor is not
	// durable. Without it, only one node of a cluster may submit to such an executor: the submissions of another wait
	// up to Grace for that node to leave, and then return [distgear.ErrInvalid].
	PerProcess bool

	// Sticky sends a task to the worker that had the previous task of its Key, as long as that
	// worker keeps working.
	Sticky bool

	// Retain is how long the result of a task with an ID is kept, and so how long the ID makes no new
	// task. Zero means a day if the executor is durable and the submitter has given the [ID], and otherwise 1 min. No
	// result is forgotten early. With 2 000 000 results, an executor that is not durable treats a new ID as
	// beyond Capacity. A durable one returns ErrFull when its hub has no space for more.
	Retain time.Duration

	// RetainFailed is Retain for a durable task that has failed permanently or has missed its Deadline,
	// so that an operator can still find and retry it; zero means until it is retried or
	// deleted. Until then its ID makes no new task. It needs feature level 11.
	RetainFailed time.Duration

	// Grace is how long running tasks may continue after the context of their Work has ended or
	// their node has begun to leave, before they are cancelled; zero means 30 s.
	Grace time.Duration
}

const (
	defaultCapacity = taskqueue.DefaultCapacity
	defaultGrace    = 30 * time.Second
	maxName         = 100
)

// Executor is a named queue of tasks together with its workers. Create one with [New]. Executors
// with the same name on the same node share their state. An Executor is safe for concurrent use.
type Executor struct{ *core }

// core is the state that the Executors of one name share on a node. It validates and encodes; the
// queues and workers of internal/node/tasks do the scheduling. It has no lock: the first group of
// fields does not change after construction, and the others synchronize themselves.
type core struct {
	node      *distgear.Node
	api       *nodeapi.Node
	name      string
	cfg       Config
	configErr error            // if not nil, every operation returns it, and the queues may be nil
	fast      *tasks.FastQueue // the queue in this process
	queue     tasks.Queue      // where tasks are submitted: fast, or the durable queue
	sole      *soleSubmitter   // nil unless the limits of fast must hold in a cluster
	own       *ownWorkers      // nil unless queue is durable and the process is alone

	lastAction atomic.Pointer[cachedAction] // saves the lookup in actions
	actions    sync.Map                     // *distgear.Action → *preparedAction
	waiters    sync.Pool                    // see tasks.Job.Wait
}

// coreKey is the key under which a node keeps the core of an executor: its name.
type coreKey string

// New returns the executor with the given name and the zero [Config]. The name has at most 100
// bytes and contains no blanks, colons or slashes. New does no I/O. If the name or the Config is
// invalid, [Submit] and [Executor.Work] return the error.
func New(n *distgear.Node, name string) *Executor { return Config{}.New(n, name) }

// New is like the function [New], but configures the executor with c.
func (c Config) New(n *distgear.Node, name string) *Executor {
	api := nodeapi.Of(n)
	e := api.Value(coreKey(name), func() any { return c.newCore(n, api, name) }).(*core) //nolint:forcetypeassert // it is ours
	if e.cfg != c {
		return &Executor{&core{node: n, api: api, name: name, cfg: c, fast: e.fast, queue: e.queue,
			configErr: fmt.Errorf("%w: executor %q is in use in this process with another Config", distgear.ErrInvalid, name)}}
	}
	return &Executor{e}
}

// newCore creates an executor's queues. If c or name is invalid, it only records the error.
func (c Config) newCore(n *distgear.Node, api *nodeapi.Node, name string) *core {
	e := &core{node: n, api: api, name: name, cfg: c}
	if err := c.validate(name); err != nil {
		e.configErr = fmt.Errorf("%w: executor %q: %w", distgear.ErrInvalid, name, err)
		return e
	}

	limits := tasks.Limits{Capacity: c.Capacity, Running: c.Concurrency, KeyRunning: c.KeyConcurrency, Sticky: c.Sticky, Retain: durations.Millis(c.Retain)}
	limits.RetainFailed = durations.Millis(c.RetainFailed)
	if c.Rate > 0 {
		limits.Rate, limits.RateCost = taskqueue.RateAndCost(c.Rate * 1000)
	}
	if c.KeyRate > 0 {
		limits.KeyRate, limits.KeyRateCost = taskqueue.RateAndCost(c.KeyRate * 1000)
	}
	if limits.Capacity == 0 {
		limits.Capacity = defaultCapacity
	}

	if c.Durable && api.Ledger.Alone() { // no ledger applies the default of durable tasks
		limits.Retain = cmp.Or(limits.Retain, taskqueue.DurableRetain)
	}

	e.fast = tasks.NewFastQueue(api, name, limits, c.Refuse, c.grace())
	e.queue = e.fast
	if c.Durable && api.Ledger.Alone() {
		e.fast.KeepFailed(limits.RetainFailed)
	}
	if c.needsSoleSubmitter() && !api.IsAlone {
		e.sole = &soleSubmitter{turn: make(chan struct{}, 1)}
	}
	if c.Durable && !api.Ledger.Alone() {
		e.queue = tasks.NewDurableQueue(api, name, limits, c.Refuse)
		if api.IsAlone {
			e.own = new(ownWorkers)
		}
	}
	return e
}

func (c Config) grace() time.Duration { return cmp.Or(c.Grace, defaultGrace) }

// validate returns all faults of c and name as one error.
func (c Config) validate(name string) error {
	var faults []error
	faultIf := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}

	if err := ids.Check("its name", name, maxName, ":/"); err != nil {
		faults = append(faults, err)
	}
	faultIf(c.Capacity < 0, "Capacity %d is negative", c.Capacity)
	faultIf(c.Concurrency < 0 || c.KeyConcurrency < 0, "Concurrency and KeyConcurrency must not be negative")
	for _, rate := range []float64{c.Rate, c.KeyRate} {
		faultIf(rate != 0 && !(rate >= 0.001 && rate <= math.MaxInt64/2000), "rate %v: want at least 0.001 in a second, or zero for no limit", rate)
	}
	faultIf(c.Retain < 0 || c.Grace < 0, "Retain and Grace must not be negative")
	faultIf(c.RetainFailed < 0, "RetainFailed %v is negative", c.RetainFailed)
	return errors.Join(faults...)
}

// detachTimeout is how long a worker that has stopped waits for the ledger to confirm its reports.
const detachTimeout = time.Second

// Name returns the executor's name.
func (e *Executor) Name() string { return e.name }

// Work runs tasks of the given actions on this node, up to concurrency at a time, until ctx ends. A
// concurrency of 0 means the number of processors.
//
// When ctx ends, Work gives back the tasks that have not started and waits up to Config.Grace for
// the running ones. Then it cancels them and waits as long again. It returns nil if no task runs
// any more, and [distgear.ErrLeft] if the node has left. Meanwhile it still runs the tasks that
// running work waits for, if no other worker offers them.
//
// Several calls of Work may run on one node, each with its own slots. The node need not handle the
// actions. In a process that is alone, the executor runs no tasks itself while Work runs.
//
// Work returns [distgear.ErrRefused] if another worker of the executor has an unrelated action of the same name: see
// [distgear.Action.SharesName].
func (e *Executor) Work(ctx context.Context, concurrency int, actions ...distgear.Handler) error {
	if e.configErr != nil {
		return e.configErr
	}

	handlers := make(map[string]any, len(actions))
	var faults []error
	if concurrency < 0 || concurrency > 1<<16 {
		faults = append(faults, fmt.Errorf("concurrency %d: want 1 to 65536, or 0 for the number of processors", concurrency))
	}
	if len(actions) == 0 {
		faults = append(faults, errors.New("name the actions that it works on"))
	}
	for i, a := range actions {
		if a == nil {
			faults = append(faults, fmt.Errorf("action %d is nil", i+1))
			continue
		}
		if err := e.api.CheckHandler(a); err != nil {
			faults = append(faults, err)
			continue
		}
		e.api.Names.Add(a, false)
		for _, kind := range nodeapi.KindsOf(a) {
			if handlers[kind] != nil {
				faults = append(faults, fmt.Errorf("action %q is listed twice", kind))
			}
			handlers[kind] = a
			e.rememberAction(kind, a)
		}
	}
	if len(faults) > 0 {
		return fmt.Errorf("%w: work for executor %q: %w", distgear.ErrInvalid, e.name, errors.Join(faults...))
	}
	if concurrency == 0 {
		concurrency = runtime.GOMAXPROCS(0)
	}

	release, err := e.api.ClaimActions(e.name, handlers)
	if err != nil {
		return fmt.Errorf("work for executor %q: %w", e.name, err)
	}

	if e.own != nil {
		defer e.own.giveWay()()
	}

	// The worker serves the queues of other nodes, that of this process, and the durable one.
	w := tasks.NewWorker(e.api, concurrency, handlers, false)
	defer w.Enlist()()
	withdrawOffer := tasks.OfferWorker(e.api, e.name, w)
	detachers := []func(context.Context){func(context.Context) { withdrawOffer() }, e.fast.AddWorker(w)}
	if e.queue != tasks.Queue(e.fast) {
		detachers = append(detachers, e.queue.AddWorker(w))
	}

	select {
	case <-ctx.Done():
	case <-w.Closed():
		err = distgear.ErrLeft
	}

	if running := w.Drain(ctx, e.cfg.grace()); running > 0 && err == nil {
		err = fmt.Errorf("executor %q: %d cancelled tasks are still running after %v: their actions ignore their context", e.name, running, e.cfg.grace())
	}

	detachCtx, cancel := context.WithTimeout(context.Background(), detachTimeout)
	defer cancel()
	release() // before the node announces that the worker is gone
	for _, detach := range detachers {
		detach(detachCtx)
	}
	return err
}

// Shutdown stops accepting tasks from this process and waits until the tasks that the process has
// submitted have ended. If ctx ends first, Shutdown returns its cause and the tasks continue.
func (e *Executor) Shutdown(ctx context.Context) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.Shutdown", nodeapi.UseAction); err != nil {
		return err
	}
	if e.configErr != nil {
		return e.configErr
	}
	e.queue.Close(false)
	return e.Await(ctx)
}

// ShutdownNow stops accepting tasks from this process, ends those that have not started with
// [ErrShutdown], and waits for the running ones. Durable tasks stay in the queue. It returns the
// number of tasks that had not started, as far as that is known without waiting.
func (e *Executor) ShutdownNow(ctx context.Context) (int, error) {
	if err := e.api.RefuseRepeat(ctx, "Executor.ShutdownNow", nodeapi.UseAction); err != nil {
		return 0, err
	}
	if e.configErr != nil {
		return 0, e.configErr
	}
	n := e.queue.Close(true)
	return n, e.queue.Await(ctx)
}

// Await waits until all tasks that this process has submitted have ended. If ctx ends first, Await
// returns its cause.
func (e *Executor) Await(ctx context.Context) error {
	if e.configErr != nil {
		return e.configErr
	}
	defer tasks.ExpectAll(ctx, e.queue, "")()
	return e.queue.Await(ctx)
}

// Pause keeps tasks from starting until [Executor.Resume]; running tasks continue. The reason is
// shown to operators; empty means "paused". Unless the executor is durable, Pause affects only the
// tasks that this process submits.
func (e *Executor) Pause(ctx context.Context, reason string) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.Pause", nodeapi.UseAction); err != nil {
		return err
	}
	if e.configErr != nil {
		return e.configErr
	}
	if reason == "" {
		reason = "paused"
	}
	return e.queue.Pause(ctx, reason)
}

// Resume lets tasks start again after [Executor.Pause].
func (e *Executor) Resume(ctx context.Context) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.Resume", nodeapi.UseAction); err != nil {
		return err
	}
	if e.configErr != nil {
		return e.configErr
	}
	return e.queue.Pause(ctx, "")
}

// Stats describes the state of an executor's queue. Unless the executor is durable, that is the
// queue in this process.
type Stats struct {
	Waiting  int           // tasks that wait for their time, or for a worker
	Ready    int           // of those, tasks that wait for a worker only
	Leased   int           // tasks that a worker runs or is about to run
	Parked   int           // tasks that wait for an operator
	Ended    int           // ended tasks that can still be found by ID
	Oldest   time.Duration // roughly how long the oldest ready task has waited
	Workers  int           // calls of Work that this queue knows
	Slots    int           // total slots of those workers
	Paused   string        // the reason for the pause; empty if not paused
	Unserved []string      // actions of waiting tasks that no worker offers; at most 16
}

// Stats returns the current state of the executor's queue.
func (e *Executor) Stats(ctx context.Context) (Stats, error) {
	if e.configErr != nil {
		return Stats{}, e.configErr
	}
	s, err := e.queue.Stats(ctx)
	return Stats(s), err
}

// BatchEnd counts the tasks of a batch by outcome.
type BatchEnd struct {
	OK     int // tasks that succeeded
	Failed int // all other tasks, including cancelled ones
}

// AwaitBatch waits until all tasks submitted so far with the given [Batch] have ended, and counts
// their outcomes. An ended batch is kept until AwaitBatch has returned its counts, for at most seven days, and
// at least for the longest [Retain] of its tasks. If one has failed, it is kept for Config.RetainFailed, or seven days if
// that is zero. Tasks that come meanwhile add to its counts.
//
// The error is [ErrNoBatch] if the batch has had no task, or is no longer kept.
func (e *Executor) AwaitBatch(ctx context.Context, batch string) (BatchEnd, error) {
	if e.configErr != nil {
		return BatchEnd{}, e.configErr
	}

	defer tasks.ExpectAll(ctx, e.queue, batch)()

	var end tasks.BatchEnd
	ended := make(chan struct{})
	stop, err := e.queue.WatchBatch(ctx, batch, func(b tasks.BatchEnd) { end = b; close(ended) })
	if err != nil {
		return BatchEnd{}, err
	}

	if err := tasks.Await(ctx, e.queue, ended); err != nil {
		stop()
		return BatchEnd{}, err
	}
	if end.Err == nil && end.OK+end.Failed == 0 {
		return BatchEnd{}, fmt.Errorf("%w: batch %q of executor %q", ErrNoBatch, batch, e.name)
	}
	return BatchEnd{end.OK, end.Failed}, end.Err
}

// Progress reports to the submitter that the task running with ctx has completed done of total
// units of work; see [Future.Progress]. It may be called often: at most five reports a second are sent, and
// the last one always is. In any action it is a sign of life for [distgear.Action.Heartbeat].
//
// The next attempt does not receive these numbers. To save a position from which it can resume, use
// [distgear.Progress].
func Progress(ctx context.Context, done, total int64) {
	if a := tasks.AttemptOf(ctx); a != nil {
		a.Progress.SetCount(done, total)
	} else if c := runner.CommandOf(ctx); c != nil {
		c.Progress.SetCount(done, total)
	}
}

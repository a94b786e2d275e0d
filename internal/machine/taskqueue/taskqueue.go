// Package taskqueue is the queue of one executor. It decides which task goes to which worker, and when.
//
//	m := taskqueue.New[string](taskqueue.Limits{Capacity: 1000}, 0)
//	m.Advance(now)                          // the time of the operations that follow
//	m.Submit(&out, who, options, items)     // tasks; they are leased if a worker is free
//	m.SetOffer(&out, session, offer)        // a worker, and what it can do
//	m.HandleReports(&out, session, reports) // the results of a worker's attempts
//	m.Tick(&out, now)                       // when Due says so
//
// The package is pure: it has no clock, no goroutine and no I/O. Its host is a process, or the
// ledger. The host allocates the tasks (a Task may be part of a larger struct), calls the methods
// one at a time, and sends the messages that the effects in out ask for. The reasons are in
// docs/adr/0005-executors.md.
//
// # Words
//
//	lease      a task is with a worker; each lease of a task has its epoch, and a report names it
//	slot       room for one running task at a worker
//	prefetch   to lease an idempotent task to a worker without a free slot, where it waits
//	credit     a worker has credit when it may get another task: into a free slot, or prefetched
//	recall     to ask a worker for a task that waits there, because another worker has a free slot
//	quiet      the host has not heard of a worker for a while, although its session has not ended
//	lost       a worker's session has ended, or the worker is quiet: nobody knows what became of its tasks
//
// # Guarantees
//
// A task is in one state:
//
//	state    | it waits for             | it goes on to
//	---------+--------------------------+------------------------------------------------------------
//	(none)   | room in a full executor  | Ready or Delayed; dropped if its submitter gives up or ends
//	Delayed  | its time                 | Ready; Ended by Cancel or its deadline; Parked by Park
//	Ready    | a worker with credit     | Leased; Ended by Cancel or its deadline; Parked by Park
//	Leased   | a report of its worker   | Ended; Parked; Delayed before another attempt; Ready when
//	         |                          | the lease is returned or the worker is lost
//	Parked   | an operator              | Ready by Retry; Ended by Cancel
//	Ended    | the end of its retention | forgotten, at once if it has no ID; Ready by Retry if it failed
//
// A task has at most one current lease, and it ends once, unless an operator retries it. Reports
// under an earlier lease change nothing. The state and the effects are a function of the operations
// and their times.
//
// Tasks of a higher priority are leased first, and then those that other tasks wait for. Within these, the keys that may run take turns;
// tasks of one key, priority and kind are leased first in, first out. A task whose lease was
// returned goes to the front. Tasks without a key take their turn as those of a key do, but no
// limit per key applies to them. If one task of a key may run at a time, each keeps its place until it ends.
//
// # Failures
//
// A task that is not idempotent is never run again after an attempt that was lost or whose outcome
// is unknown: it is parked. A task is also parked after MaxLosses workers were lost with it,
// if it ran alone on the last one. From the first loss on it is leased to free slots only, where
// it starts at once.
//
// # Files
//
//	taskqueue.go            the Machine
//	task.go, spec.go        a task, and its description by the submitter
//	effects.go, errors.go   results of operations
//	submit.go               accepting tasks, and waiting for capacity
//	identity.go             the work for which an ID stands
//	long.go                 a task's backoff and its checkpoint
//	timeouts.go             the timeout of an attempt, which its worker may lengthen
//	reports.go              workers' reports, and retries
//	sessions.go             workers that go quiet or are lost
//	flow.go                 leases that wait until their worker can receive and start them
//	fresh_leases.go         leases that a worker got when it was silent already
//	operate.go, inspect.go  operators' commands and queries
//	watch.go, batches.go    watchers of tasks and of batches
//	schedules.go            tasks that are submitted by the clock
//	declared.go             schedules that no running program declares
//	overlap.go              schedules whose tasks must not overlap
//	postpone.go             changing a task that no worker has had
//	keys.go                 tasks that need encryption keys
//	trace.go                the trace context of a task
//	timers.go               delays and deadlines
//	sweep.go                the same in slices, between which other operations come
//	retention.go            keeping and forgetting ended tasks
//	ended.go                ended tasks in the host's archive
//	shelf.go                values of waiting tasks on the host's disk
//	limits.go               the limits of an executor
//	gates.go, pace.go       the limits of one kind, for durable events and actions
//	pauses.go               kinds and keys that an operator has paused
//	limited.go              tasks that wait for the limits of their action
//	key_order.go            tasks that keep their place in their key between two attempts
//	small_keys.go           keeping a large key out of the way of small ones
//	many_keys.go            looking at a million keys
//	configure.go            the limits in force, if sessions ask for different ones
//	nesting.go              tasks that wait for tasks
//	suspects.go             tasks that may end their workers
//	misfits.go              tasks whose values do not fit the types of a worker
//	parts.go                several workers in one session
//	trouble.go              tasks that hang, or have failed for good
//	dispatcher.go           choosing the next task and its worker
//	lanes.go, workers.go    the dispatcher's queues and workers
//	search.go               choosing while tasks are nested or suspect
//	*snapshot.go            encoding the state at once
//	frozen.go               encoding the state in parts
//	wire*.go                messages of submitters and workers
//	index.go                tasks by number
//	numberset.go            the order of that index
//	heap.go, tasklist.go    containers
package taskqueue

import "github.com/distgear/distgear/internal/machine"

// Machine is the queue of one executor. Use New. It is not safe for concurrent use: its host
// serializes the calls.
//
// # Steps
//
//  1. Submit puts each task into the state Ready or Delayed. While the executor is full,
//     submissions wait in order.
//  2. leaseReady asks the dispatcher for the next task and its worker, until nothing more can be
//     leased.
//  3. A report ends the task, delays it before another attempt, or parks it. When the worker is
//     lost, its tasks become ready again or are parked.
//  4. An ended task with an ID is kept for as long as its Spec or the executor's Limits say.
//
// # Invariants
//
//   - byID and byNumber hold all tasks but those that wait for room, and counts has their number by
//     state.
//   - Ready and leased tasks are in a list of the dispatcher, ended ones in retained or
//     retainedBySpec, others in none.
//   - Each operation that makes room or credit ends with settle, so that nothing waits that could
//     go on.
//   - Whatever changes a task calls frozen.keep before.
type Machine[V any] struct {
	limits     Limits
	limitsSet  bool // by Configure
	now        int64
	lastNumber uint64
	totalEnded uint64
	failures   uint64 // see Failures; not in snapshots
	paused     string // the reason; empty: the machine is not paused

	idRules     IDRules   // see SetIDRules
	deployRules bool      // see UseDeployRules
	wishes      []wish    // the latest is last
	totalFailed uint64    // tasks that have failed for good
	lastFailed  []Trouble // the latest is last

	dispatch *dispatcher[V]
	byID     map[string]*Task[V]
	byNumber numberIndex[V]
	counts   [Ended + 1]int
	endings  [Endings]int // counts[Ended] by Task.Ending, which does not change while a task is retained
	waiting  waitingLine[V]
	quiet    map[machine.Session][]uint64 // by quiet worker: the tasks that were taken from it

	timers          heap[taskTimer]
	retained        taskList[V] // ended tasks that are kept for Limits.Retain
	retainedBySpec  taskList[V] // ended tasks that are kept for a time of their own
	holdsUndeclared bool        // see SetHoldingUndeclared
	keepsAll        bool        // see KeepAll
	keeper          Keeper[V]   // nil: there is no archive
	endedBytes      int         // the Keeper's Weight of the ended tasks
	scratch         []byte      // of AppendEnded

	batches        map[string]*batch[V]
	endedBatches   []endedBatch // the one that ended first is first
	lastingBatches heap[lastingBatch]

	schedules    map[string]*Schedule[V]
	scheduleTime int64 // when fireSchedules is wanted next; 0: never
	overlapState[V]

	observed  bool   // see ObserveMoves
	lastFound uint64 // see LastFound; snapshots do not have it
	sweeping
	shelving[V]

	frozen  *Frozen[V]  // the snapshot that is being written; nil: none
	thawing *thawing[V] // the snapshot that is being read, until Thawed; nil: none
}

// New returns an empty machine. floor is the number of the last task of an earlier machine of the same
// executor; 0: there was none.
func New[V any](l Limits, floor uint64) *Machine[V] {
	m := &Machine[V]{
		limits:     l.clamped(),
		lastNumber: floor,
		dispatch:   newDispatcher[V](),
		byID:       map[string]*Task[V]{},
		quiet:      map[machine.Session][]uint64{},
		batches:    map[string]*batch[V]{},
		schedules:  map[string]*Schedule[V]{},
	}
	m.dispatch.configure(m.limits)
	return m
}

// UseDeployRules makes the machine keep to these rules from now on, which logs below feature level 8 and the runs
// of durable events do without. It is part of the state.
//
//   - Tasks may be nested (nesting.go), and workers may have parts (parts.go). The host uses neither before.
//   - A task is parked for its losses only after it has run alone (suspects.go).
//   - A batch is kept as long as the results of its tasks.
//   - A limit lasts while a session that has set it is attached (configure.go).
//   - Tasks that have failed for good are counted and named (trouble.go).
func (m *Machine[V]) UseDeployRules() { m.deployRules = true }

// UsesDeployRules reports whether UseDeployRules was called, on this machine or before its snapshot.
func (m *Machine[V]) UsesDeployRules() bool { return m.deployRules }

// Limits returns the limits in force.
func (m *Machine[V]) Limits() Limits { return m.limits }

// Advance sets the time of the operations that follow, in ms. Time never goes back.
func (m *Machine[V]) Advance(now int64) {
	if now = min(now, MaxTime); now > m.now {
		m.now = now
		m.dispatch.advance(now)
	}
}

// Now returns the time that Advance has set, in ms.
func (m *Machine[V]) Now() int64 { return m.now }

// Pause keeps tasks from being leased. Leased tasks go on. reason is for people.
func (m *Machine[V]) Pause(reason string) {
	if reason == "" {
		reason = "no reason given"
	}
	m.paused = reason
}

// Resume ends a Pause.
func (m *Machine[V]) Resume(out *Out[V]) {
	m.paused = ""
	m.leaseReady(out)
}

// settle admits waiting submissions and leases what can be leased. Each operation that may have
// made room or credit ends with it.
func (m *Machine[V]) settle(out *Out[V]) {
	m.admitWaiting(out)
	m.leaseReady(out)
}

// leaseReady leases what can be leased, and recalls leases that a free slot of another worker could
// run now.
func (m *Machine[V]) leaseReady(out *Out[V]) {
	if m.paused != "" {
		m.dispatch.stopWaitingForRate()
		return
	}
	if m.sweeps && !m.leasesMeanwhile && m.hasOverdueTimer() {
		return // a ready task may be past its deadline, or behind one whose delay is over
	}

	for t, worker := m.dispatch.leaseNext(); t != nil; t, worker = m.dispatch.leaseNext() {
		m.endWaiting(t)
		t.State, t.Since = Leased, m.now
		m.counts[Ready]--
		m.counts[Leased]++
		if !t.keepsKey() {
			m.handleMisfit(out, t, &Report[V]{Message: otherKeyReason})
			continue
		}
		out.add(StartTask, worker, t)
		m.reportMove(out, t, worker, MoveOwned)
	}

	for t := m.dispatch.recallNext(); t != nil; t = m.dispatch.recallNext() {
		out.add(RecallLease, t.Worker(), t)
	}
	m.dispatch.forgetSkipped()
}

// makeReady queues a task that is in no list: behind others of its key, priority and kind, or in
// front of them.
func (m *Machine[V]) makeReady(t *Task[V], front bool) {
	t.State, t.Since = Ready, m.now
	m.counts[Ready]++
	m.beginWaiting(t)
	m.dispatch.enqueue(t, front)
}

// endLease takes a leased task from its worker. The caller then decides what becomes of the task.
func (m *Machine[V]) endLease(t *Task[V]) {
	m.endLastLease(t)
	m.dispatch.holdKey(t)
}

// endLastLease is endLease for a task that is about to end. It saves the common case two changes of its lane.
func (m *Machine[V]) endLastLease(t *Task[V]) {
	m.counts[Leased]--
	t.request = 0
	m.dispatch.release(t)
}

// unqueue takes a ready or delayed task out of its queue. The caller then decides what becomes of
// the task.
func (m *Machine[V]) unqueue(t *Task[V]) {
	if t.State == Ready {
		m.dispatch.dequeue(t)
	}
	m.counts[t.State]--
}

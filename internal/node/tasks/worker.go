package tasks

import (
	"context"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

const (
	// prefetchTime is how much work may wait at a worker, measured by the time to run it.
	prefetchTime = 60 * time.Millisecond
	// maxPrefetch is how many tasks may wait at a worker, however short they are.
	maxPrefetch = 4096
	// maxPrefetchBytes is how many bytes of inputs may wait at a worker.
	maxPrefetchBytes = 4 << 20
)

// Worker has the slots and the actions of one call of Work. It is safe for concurrent use.
//
// Attempts wait in a FIFO queue and start while running < slots+lent. Goroutines of the node's pool
// run them (see Run): each takes a slot, runs attempts until none may start, and frees the slot.
// An idle worker has no goroutine. Every enqueued attempt is either withdrawn or reported once;
// only a bypassed attempt that succeeds ends its job without a report.
//
// Queues call the worker with their own mutex held. So mu is never held during calls of actions,
// Reporters or watchers.
type Worker struct {
	node      *nodeapi.Node
	slots     int
	actions   map[string]any // distgear.Handler, by kind
	kinds     []string       // the keys of actions, sorted
	anyAction bool           // it runs any task of this process, also of actions that it does not offer

	mu          sync.Mutex
	queue       machine.Ring[*Attempt]
	running     int
	starting    bool    // a goroutine is on its way to a slot
	lent        int     // slots of attempts that wait for other tasks
	allSlots    []*slot // all that were ever used
	freeSlots   []*slot
	phase       uint8          // see worker_stop.go
	closedCh    chan struct{}  // closed by Close
	sealedCh    chan struct{}  // closed by seal
	idle        chan struct{}  // made by Await; closed when nothing runs
	watchers    map[int]func() // see OnOfferChange
	lastWatcher int
	avgDuration time.Duration // moving average over attempts; 0: unknown
	prefetch    int           // as offered
	sawGoexit   bool          // an attempt has ended its goroutine
	bypass      bypassState
	watchdog    *time.Timer // calls findHung; nil before the first use
	watchdogAt  time.Time   // zero: it is not set

	limitState
}

// The phases of a Worker.
const (
	phaseOpen uint8 = iota
	phaseClosed
	phaseSealed
)

// slot is the state of one goroutine that runs attempts.
type slot struct {
	attempt *Attempt // the running attempt, or nil
	rep     wire.Report
	held    bool // the attempt holds the node: leaving waits for it

	// Under Worker.mu.
	hangsAt   time.Time // zero: never, or it hangs already
	returned  bool      // the attempt is being reported
	abandoned bool      // the worker has released the node in the attempt's place
}

// begin records that an attempt runs in the slot. It is called with w.mu held.
func (s *slot) begin(w *Worker, a *Attempt, now time.Time) {
	a.state = attemptStarted
	s.attempt, s.returned, s.abandoned = a, false, false
	w.running++
	w.watchLocked(s, now)
}

// NewWorker returns a worker with a number of slots. actions maps kinds to distgear.Handlers. With
// anyAction, the worker also runs tasks of this process whose action is not among them.
func NewWorker(node *nodeapi.Node, slots int, actions map[string]any, anyAction bool) *Worker {
	return &Worker{
		node: node, slots: slots, actions: actions, kinds: slices.Sorted(maps.Keys(actions)), anyAction: anyAction,
		watchers: map[int]func(){}, closedCh: make(chan struct{}), sealedCh: make(chan struct{}),
	}
}

// Offer returns what the worker can take now.
func (w *Worker) Offer() taskqueue.Offer {
	w.mu.Lock()
	defer w.mu.Unlock()
	o := taskqueue.Offer{Kinds: w.kinds, Labels: w.node.Labels, Bytes: maxPrefetchBytes}
	switch w.phase {
	case phaseOpen:
		o.Slots, o.Prefetch = w.slots, w.prefetch
	case phaseClosed:
		o.NestedSlots = w.slots
	}
	return o
}

// offerToOthers is Offer for a queue that also has the tasks of other nodes. A worker that stops takes those only while
// work of its own node waits for tasks. A backlog would otherwise keep it busy until it has to cancel them.
func (w *Worker) offerToOthers() taskqueue.Offer {
	o := w.Offer()
	if o.NestedSlots > 0 && crewOf(w.node).waits.Load() == 0 {
		o.NestedSlots = 0
	}
	return o
}

// OnOfferChange calls f after each change of Offer or of an attempt's condition, until stop is called. f must not
// block; several goroutines may call it.
func (w *Worker) OnOfferChange(f func()) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastWatcher++
	id := w.lastWatcher
	w.watchers[id] = f

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.watchers, id)
	}
}

// notifyWatchers calls the functions of OnOfferChange.
func (w *Worker) notifyWatchers() {
	w.mu.Lock()
	fs := slices.Collect(maps.Values(w.watchers))
	w.mu.Unlock()

	for _, f := range fs {
		f()
	}
}

// Enqueue queues an attempt, which runs when its turn comes and a slot is free. It reports false if
// the worker stops and does not take it: the attempt is not reported then.
func (w *Worker) Enqueue(a *Attempt) bool {
	a.worker = w
	w.mu.Lock()
	if !w.takesLocked(a) {
		w.mu.Unlock()
		return false
	}

	a.state, a.late = attemptQueued, w.phase == phaseClosed
	w.queue.Push(a)
	start := w.claimStartLocked()
	w.mu.Unlock()

	if start {
		w.node.Pool.Go(w)
	}
	return true
}

// takesLocked reports whether the worker's phase allows an attempt to wait here.
func (w *Worker) takesLocked(a *Attempt) bool {
	return w.phase == phaseOpen || w.phase == phaseClosed && a.depth > 0
}

// claimStartLocked reports whether the caller must start another goroutine. Only one is starting at
// a time, and it starts the next, so short tasks cost few wake-ups.
func (w *Worker) claimStartLocked() bool {
	if w.starting || w.queue.Len() == 0 || w.running >= w.slots+w.lent {
		return false
	}
	w.starting = true
	return true
}

// takeSlotLocked returns a free slot, or a new one.
func (w *Worker) takeSlotLocked() *slot {
	if len(w.freeSlots) == 0 {
		s := &slot{}
		w.allSlots = append(w.allSlots, s)
		return s
	}
	s := w.freeSlots[len(w.freeSlots)-1]
	w.freeSlots = w.freeSlots[:len(w.freeSlots)-1]
	return s
}

// clearSlotLocked records that the attempt in a slot has ended.
func (w *Worker) clearSlotLocked(s *slot) {
	w.setLendingLocked(s.attempt, false)
	s.attempt = nil
	if w.running--; w.running == 0 && w.idle != nil {
		close(w.idle)
		w.idle = nil
	}
}

// Run implements runner.Task. It runs attempts in one slot until none may start.
func (w *Worker) Run() {
	now := time.Now()
	var ended *Job
	w.mu.Lock()
	w.starting = false
	s := w.takeSlotLocked()
	inside := false // see recoverSlot
	defer w.recoverSlot(s, &inside)

	for w.running < w.slots+w.lent {
		a := w.pop()
		if a == nil {
			break
		}

		s.begin(w, a, now)
		start := w.claimStartLocked()
		w.mu.Unlock()
		if start {
			w.node.Pool.Go(w)
		}
		w.endBypassed(ended)

		inside = true
		w.runOne(s, a, now)
		inside = false

		began := now
		now = time.Now()
		ended = w.finishAndLock(s, a)
		if !a.isSetAside() && w.recordDurationLocked(now.Sub(began)) {
			w.mu.Unlock()
			w.notifyWatchers()
			w.mu.Lock()
		}
	}

	w.freeSlots = append(w.freeSlots, s)
	w.mu.Unlock()
	w.endBypassed(ended)
}

// recoverSlot is deferred by a goroutine that runs attempts. If the goroutine panics or ends inside
// an attempt, recoverSlot reports the attempt as failed and starts another goroutine. inside is not
// a field of the slot: when it is false, another goroutine may have the slot already.
func (w *Worker) recoverSlot(s *slot, inside *bool) {
	if !*inside {
		return
	}

	// A panic here comes from around the action: a middleware, or the Error method of its error.
	v := recover() //nolint:revive // recoverSlot is the deferred function
	a := s.attempt
	a.resultInJob = false
	s.rep = w.node.FailureReport(a.Context, fault.Recovered(v, debug.Stack()))
	a.endSpan(&s.rep)
	w.finishAndLock(s, a) // returns no job for a failed attempt

	w.sawGoexit = true
	w.freeSlots = append(w.freeSlots, s)
	start := w.claimStartLocked()
	w.mu.Unlock()
	if start {
		w.node.Pool.Go(w)
	}
}

// runOne runs one attempt in a slot.
func (w *Worker) runOne(s *slot, a *Attempt, began time.Time) {
	if s.held = w.node.Hold(); !s.held {
		s.rep = givenBackReport()
		return
	}

	a.Scope, a.Progress.Source = w.node.TaskScope, a
	if w.node.Tracer != nil {
		a.startSpan(w.node)
	}
	s.rep = a.run(w, began)
	a.observeEnd(w.node, &s.rep, began)
}

// finishAndLock reports an attempt, clears its slot, and returns with mu held. For a bypassed
// attempt that has succeeded it returns the job instead of reporting; the caller passes the job to
// endBypassed after it has released mu.
func (w *Worker) finishAndLock(s *slot, a *Attempt) (ended *Job) {
	if a.isSetAside() {
		w.setAsideAndLock(s, a)
		return nil
	}

	a.Progress.Finish()
	w.mu.Lock()
	a.over.Store(true)
	if a.family.Load() != nil {
		a.family.Store(nil) // a future would keep all descendants of its task alive
	}
	s.returned, s.hangsAt = true, time.Time{}
	held := s.held && !s.abandoned
	if a.bypassed && a.resultInJob && s.rep.Outcome == wire.OK && held {
		a.bypassed = false
		w.bypass.ended++
		a.Reporter.(*fastWorker).f.ending.Add(1) //nolint:forcetypeassert // see FastQueue.tryBypass
		w.clearSlotLocked(s)
		return a.job
	}
	w.mu.Unlock()

	a.Reporter.HandleReport(a, &s.rep)
	s.rep = wire.Report{}
	if held {
		w.node.Release()
	}

	w.mu.Lock()
	w.clearSlotLocked(s)
	return nil
}

// endBypassed ends the job that finishAndLock has returned, if any.
func (w *Worker) endBypassed(j *Job) {
	if j != nil {
		j.End(nil)
		w.node.Release()
		j.first.Reporter.(*fastWorker).f.jobsEnded(1) //nolint:forcetypeassert // see FastQueue.tryBypass
	}
}

// recordDurationLocked adapts the prefetch to an attempt's duration, and reports whether the offer
// has changed.
func (w *Worker) recordDurationLocked(d time.Duration) (changed bool) {
	if w.avgDuration == 0 {
		w.avgDuration = d
	} else {
		w.avgDuration += (d - w.avgDuration) / 8
	}

	n := min(int(prefetchTime*time.Duration(w.slots)/max(w.avgDuration, 1)), maxPrefetch)
	if n < w.slots {
		n = 0 // less than one for each slot: a task would wait behind a long one
	}

	changed = n > 2*w.prefetch || 2*n < w.prefetch
	if changed {
		w.prefetch = n
	}
	return changed
}

// Withdraw takes back a waiting attempt. It reports false if the attempt has started or was reported.
func (w *Worker) Withdraw(a *Attempt) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a.state != attemptQueued {
		return false
	}
	a.state = attemptWithdrawn // pop skips it
	return true
}

// WithdrawLease withdraws and returns the waiting attempt that has a lease, or returns nil.
func (w *Worker) WithdrawLease(origin uint64, l taskqueue.Lease) *Attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.queue.Len() {
		a := *w.queue.At(i)
		if a.state == attemptQueued && a.name == (taskName{origin, l.Number}) && a.epoch == l.Epoch {
			a.state = attemptWithdrawn
			return a
		}
	}
	return nil
}

// Drop gives back the waiting attempts, and cancels the running ones, for which pick reports true.
func (w *Worker) Drop(pick func(*Attempt) bool) {
	var back []*Attempt
	w.mu.Lock()
	for i := range w.queue.Len() {
		if a := *w.queue.At(i); a.state == attemptQueued && pick(a) {
			a.state = attemptWithdrawn
			back = append(back, a)
		}
	}
	w.mu.Unlock()

	giveBack(back)
	w.cancelRunning(pick)
}

// hasQueued reports whether attempts wait for a slot.
func (w *Worker) hasQueued() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queue.Len() > 0
}

// Running returns how many attempts run now.
func (w *Worker) Running() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running
}

// Await waits until nothing runs or ctx ends. It comes after Close.
func (w *Worker) Await(ctx context.Context) error {
	idle := w.idleSignal()
	if idle == nil {
		return nil
	}

	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// idleSignal returns a channel that is closed when nothing runs any more, or nil if nothing runs now.
func (w *Worker) idleSignal() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running > 0 && w.idle == nil {
		w.idle = make(chan struct{})
	}
	return w.idle
}

// Cancel cancels the running attempts, and gives back those that are set aside.
func (w *Worker) Cancel() { w.cancelRunning(func(*Attempt) bool { return true }) }

func (w *Worker) cancelRunning(pick func(*Attempt) bool) {
	w.mu.Lock()
	var current []*Attempt
	for _, s := range w.allSlots {
		if s.attempt != nil && pick(s.attempt) {
			current = append(current, s.attempt)
		}
	}
	waits := w.findWaitsLocked(pick)
	w.mu.Unlock()

	w.abandonWaits(waits...)
	for _, a := range current {
		a.Cancel(context.Canceled)
	}
}

// pop removes and returns the next attempt to start, or nil. It is called with mu held.
func (w *Worker) pop() *Attempt {
	for w.queue.Len() > 0 {
		if a := w.queue.Pop(); a.state == attemptQueued {
			a.state = attemptStarted
			return a
		}
	}
	return nil
}

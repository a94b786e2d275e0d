package tasks

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/runner"
)

// This file is a node's side of nested tasks; package taskqueue has the rules. When an attempt waits for a job:
//
//  1. The job's queue is told that the job is awaited, and so are the attempt's other children of that action.
//     They get the attempt's depth plus one, which puts them in front of new parents.
//  2. The attempt's own queue is told that it waits, and leases another task to its slot.
//
// Only the queues decide which task gets a lent slot. A Worker starts whatever it has, so that no attempt can be stuck there.

// nestingQueue is a FastQueue or a ledgerQueue.
type nestingQueue interface {
	// deepen is taskqueue.Machine.Deepen for the tasks of jobs. It does not wait.
	deepen(js []*Job, depth uint8, key string)
	// crewOfNode returns the crew of the queue's node.
	crewOfNode() *crew

	// needJobs records that an action or a handler waits for jobs. Once the node leaves they count as nested, so that
	// its own workers still run them.
	needJobs(js []*Job)
	// needAll is needJobs for all jobs that running work has submitted, until done is called.
	needAll() (done func())
}

// family is what an attempt knows of its children and its waits. Most attempts need none.
type family struct {
	waitsHere      atomic.Int32              // goroutines that wait for tasks of the attempt's own queue
	waitsElsewhere atomic.Int32              // and for those of other queues
	elsewhereSince atomic.Pointer[time.Time] // when the first of those began to wait
	limitWait      atomic.Pointer[limitWait] // not nil: the attempt is set aside

	mu         sync.Mutex
	children   []child // those that are not awaited yet, oldest first; some may have ended
	pruneAt    int     // the number of children at which ended ones are dropped
	keyedUntil int     // the children before this index were seen by awaitRoom
	awaited    []brood // further children of these are awaited when they are submitted
}

type child struct {
	queue nestingQueue
	job   *Job
}

// brood is the children of an attempt that have one queue and one action.
type brood struct {
	queue nestingQueue
	kind  string
}

func (a *Attempt) ensureFamily() *family {
	if f := a.family.Load(); f != nil {
		return f
	}
	a.family.CompareAndSwap(nil, &family{})
	return a.family.Load()
}

// condition returns what the attempt's queue is to know of it.
func (a *Attempt) condition() taskqueue.Condition {
	switch f := a.family.Load(); {
	case a.hung.Load():
		return taskqueue.Hung
	case a.isSetAside():
		return taskqueue.Limited
	case f != nil && f.waitsHere.Load() > 0:
		return taskqueue.WaitsHere
	case f != nil && f.waitsElsewhere.Load() > 0:
		return a.conditionElsewhere(f.elsewhereSince.Load())
	}
	return taskqueue.Busy
}

// longWait is how long an attempt waits for another queue before it lends its slot to any nested task. After half its
// Timeout it lends to all. Depths do not show each chain of waits that leads back to its own queue: one may pass
// through an action, or through a task that had started before it was waited for.
const longWait = time.Second

func (a *Attempt) halfTimeout() time.Duration { return durations.FromMillis(int64(a.Timeout)) / 2 }

func (a *Attempt) conditionElsewhere(since *time.Time) taskqueue.Condition {
	switch {
	case since == nil:
	case time.Since(*since) >= a.halfTimeout():
		return taskqueue.WaitsHere
	case time.Since(*since) >= longWait:
		return taskqueue.WaitsLong
	}
	return taskqueue.WaitsElsewhere
}

// caller is the code that submits tasks or waits for them, as its context tells.
type caller struct {
	attempt *Attempt // nil unless the caller is a task that is still running
	isWork  bool     // the caller is a task, an action or the handler of an event
}

func callerOf(ctx context.Context) caller {
	if a := AttemptOf(ctx); a != nil {
		if a.over.Load() { // the action has kept its context
			return caller{}
		}
		return caller{attempt: a, isWork: true}
	}
	return caller{isWork: ctx.Value(runner.Key{}) != nil}
}

// nesting is the part of taskqueue.SubmitOptions that depends on the submitter.
type nesting struct {
	depth     uint8
	awaited   bool
	sharesKey bool
}

// nestingIn returns how the caller submits a job to a queue.
func (c caller) nestingIn(q nestingQueue, j *Job) nesting {
	a := c.attempt
	if a == nil {
		return nesting{}
	}

	awaited := false
	if f := a.family.Load(); f != nil {
		f.mu.Lock()
		awaited = slices.Contains(f.awaited, brood{q, j.Kind()})
		f.mu.Unlock()
	}

	// A stage of a pipeline holds no room in the next executor, whose Capacity is meant to slow it down.
	if !awaited && a.depth == 0 && a.Reporter.ownQueue() != q {
		return nesting{}
	}
	return nesting{depth: taskqueue.Deeper(a.depth), awaited: awaited, sharesKey: awaited && j.spec.Key != "" && j.spec.Key == a.keyIn(q)}
}

// keyIn returns the key whose limit the attempt counts against in a queue, or "".
func (a *Attempt) keyIn(q nestingQueue) string {
	if a.Reporter.ownQueue() != q {
		return ""
	}
	if a.job != nil {
		return a.job.spec.Key
	}
	return a.Reporter.(*durableAttempt).key //nolint:forcetypeassert // an inboundAttempt has no queue here
}

// addChildren records that the caller submits jobs to a queue, in the way that nestingIn has returned.
func (c caller) addChildren(q nestingQueue, how nesting, js ...*Job) {
	if c.attempt == nil || how.awaited {
		return
	}

	f := c.attempt.ensureFamily()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.children) >= f.pruneAt { // a task that only produces must not keep all its jobs
		f.children = slices.DeleteFunc(f.children, func(x child) bool { return x.job.HasEnded() || x.job.refused.Load() })
		f.pruneAt, f.keyedUntil = 2*len(f.children)+64, 0
	}
	for _, j := range js {
		f.children = append(f.children, child{q, j})
	}
}

// markRefused lets addChildren drop jobs that were not accepted, and so never end.
func markRefused(js []*Job) {
	for _, j := range js {
		j.refused.Store(true)
	}
}

// awaitChildren tells a queue that the attempt waits for the children there that pick selects, and for others.
func (a *Attempt) awaitChildren(q nestingQueue, pick func(*Job) bool, others ...*Job) {
	f := a.ensureFamily()
	f.mu.Lock()
	js := f.takeChildren(0, func(x child) bool { return x.queue == q && pick(x.job) })
	f.keyedUntil = 0
	f.mu.Unlock()
	a.deepen(q, append(js, others...))
}

// takeChildren removes and returns the children from an index on that pick selects. It is called with mu held.
func (f *family) takeChildren(from int, pick func(child) bool) (js []*Job) {
	kept := slices.DeleteFunc(f.children[from:], func(x child) bool {
		picked := pick(x)
		if picked {
			js = append(js, x.job)
		}
		return picked
	})
	f.children = f.children[:from+len(kept)]
	return js
}

func (a *Attempt) deepen(q nestingQueue, js []*Job) {
	if len(js) > 0 {
		q.deepen(js, taskqueue.Deeper(a.depth), a.keyIn(q))
	}
}

// awaitBrood tells a queue that the attempt waits for its children of an action, also for later ones, and for others.
// Waiting for each child in turn would otherwise run them one at a time.
func (a *Attempt) awaitBrood(q nestingQueue, kind string, others ...*Job) {
	f := a.ensureFamily()
	f.mu.Lock()
	known := slices.Contains(f.awaited, brood{q, kind})
	if !known {
		f.awaited = append(f.awaited, brood{q, kind})
	}
	f.mu.Unlock()

	if !known {
		a.awaitChildren(q, func(j *Job) bool { return j.Kind() == kind }, others...)
	} else {
		a.deepen(q, others)
	}
}

// awaitRoom is awaitChildren for an attempt that waits for room in a queue, which its own children make. Those with
// a key stay behind the older tasks of their key.
func (a *Attempt) awaitRoom(q nestingQueue) {
	f := a.ensureFamily()
	f.mu.Lock()
	js := f.takeChildren(f.keyedUntil, func(x child) bool { return x.queue == q && x.job.spec.Key == "" })
	f.keyedUntil = len(f.children) // a producer waits for room at each task, and must not look at all of them each time
	f.mu.Unlock()
	a.deepen(q, js)
}

// beginWait records that a goroutine of the attempt waits for a queue, until it calls end. The attempt then goes on
// at once, so for a while more attempts may run than there are slots.
func (a *Attempt) beginWait(q nestingQueue) (end func()) {
	f := a.ensureFamily()
	changed := func() { a.worker.conditionChanged(a) }
	count := func(waits *atomic.Int32, by int32) {
		if n := waits.Add(by); n == 0 || n == by { // otherwise another goroutine waits too
			changed()
		}
	}

	if a.Reporter.ownQueue() == q {
		count(&f.waitsHere, +1)
		return func() { count(&f.waitsHere, -1) }
	}

	if f.waitsElsewhere.Load() == 0 {
		f.elsewhereSince.Store(new(time.Now()))
	}
	count(&f.waitsElsewhere, +1)
	long, half := time.AfterFunc(longWait, changed), time.AfterFunc(a.halfTimeout(), changed)
	return func() {
		long.Stop()
		half.Stop()
		count(&f.waitsElsewhere, -1)
	}
}

// ExpectJobs says that the caller will wait for jobs of a queue, so that these go before tasks without a waiter.
func ExpectJobs(ctx context.Context, q Queue, js ...*Job) { callerOf(ctx).expect(q, js) }

func (c caller) expect(q Queue, js []*Job) {
	if c.attempt == nil {
		if c.isWork {
			q.nesting().needJobs(js)
		}
		return
	}

	for len(js) > 0 {
		n := 1
		for n < len(js) && js[n].Kind() == js[0].Kind() {
			n++
		}
		c.attempt.awaitBrood(q.nesting(), js[0].Kind(), js[:n]...)
		js = js[n:]
	}
}

// ExpectUnseen records a wait for a job that has no context, such as one through Future.Done. The waiter is unknown
// then, and may be the handler or task that submitted the job. So a leaving node still runs the job.
func ExpectUnseen(q Queue, j *Job) {
	if j.byWork {
		q.nesting().needJobs([]*Job{j})
	}
}

// ExpectAction says that the caller will wait for the tasks of an action that it submits to a queue.
func ExpectAction(ctx context.Context, q Queue, kind string) {
	if a := callerOf(ctx).attempt; a != nil {
		a.awaitBrood(q.nesting(), kind)
	}
}

// ExpectAll says that the caller waits for the tasks of a batch that it has submitted to a queue, or for all of
// them if batch is empty. It calls done when that wait is over.
func ExpectAll(ctx context.Context, q Queue, batch string) (done func()) {
	c := callerOf(ctx)
	if c.attempt != nil {
		c.attempt.awaitChildren(q.nesting(), func(j *Job) bool { return batch == "" || j.spec.Batch == batch })
	} else if c.isWork {
		return q.nesting().needAll()
	}
	return func() {}
}

// Await waits for done, which depends on tasks of a queue, or returns the cause of ctx if that ends first. A task
// that waits lends its slot meanwhile.
func Await(ctx context.Context, q Queue, done <-chan struct{}) error {
	return await(ctx, q.nesting(), done)
}

func await(ctx context.Context, q nestingQueue, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	default:
	}

	c := callerOf(ctx)
	if c.isWork {
		defer q.crewOfNode().beginWait()()
	}
	if c.attempt != nil {
		defer c.attempt.beginWait(q)()
	}
	return awaitPlainly(ctx, done)
}

func awaitPlainly(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

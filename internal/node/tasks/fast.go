package tasks

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// submitterSession is the session in which this process submits to its own machine and watches.
const submitterSession machine.Session = 1

// FastQueue is the Queue whose tasks are in this process, and are lost with it. Its workers are in
// this process or on other nodes. A process that is alone runs the tasks on a built-in worker,
// with a slot for each processor, as long as no other worker is added.
//
// A taskqueue.Machine makes all decisions; each worker is one of its sessions. The queue has no
// goroutine. Submitters, workers, the transport and the timer all take the same steps:
//
//  1. Lock mu, and close the bypass if the machine must know all tasks (see fast_bypass.go).
//  2. Advance the machine's time and call it. It appends effects to out.
//  3. Call unlock, which applies the effects, releases mu, and then ends jobs and batches.
//
// A batch's watchers are notified after its jobs. Await returns when pending and ending are both 0.
//
// Methods that do not lock mu themselves need it held, unless they say otherwise. mu comes before
// Worker.mu and Job.mu.
type FastQueue struct {
	node           *nodeapi.Node
	crew           *crew
	name           string
	refuseWhenFull bool
	origin         uint64 // of the names of its tasks
	limited        bool   // limits may hold a task back although a slot is free
	capacity       int
	start          time.Time
	ending         atomic.Int64 // jobs whose tasks have ended, but whose End has not returned
	awaited        atomic.Bool  // idle is not nil
	leaving        atomic.Bool  // the node leaves, or has left; set under mu
	unreadFailures atomic.Int64 // see noteFailure

	mu        sync.Mutex
	state     any // see stateOf
	out       taskqueue.Out[*Job]
	oneItem   [1]taskqueue.Item[*Job] // saves an allocation, as does oneReport
	oneReport [1]taskqueue.Report[*Job]
	scratch   []byte // for encoding inputs

	workers      map[machine.Session]*fastWorker
	lastSession  machine.Session
	builtin      *fastWorker // runs tasks while localWorkers is 0; nil unless alone
	localWorkers int         // workers of this process, without builtin
	bypassOpen   bool        // see fast_bypass.go
	adopting     bool        // the tasks that the machine leases are running already
	paused       bool
	keepsFailed  bool // see KeepFailed
	remotes      map[transport.ID]*remoteNode

	pending      int           // tasks that were accepted and have not ended
	idle         chan struct{} // closed when pending is 0; nil: nobody waits
	lastReq      uint64
	blocked      map[uint64]*blockedSubmission // by request
	batches      map[uint64]func(BatchEnd)     // by request; nil when the node has left
	ended        []*Job                        // for unlock to end
	endedBatches []func()                      // for unlock to call after that

	closedErr  error // why the queue takes no more tasks
	dropped    bool  // tasks that have not started end with closedErr
	due        int64 // when the timer fires; 0: it does not
	timer      *time.Timer
	lastSample rateSample
	ctx        context.Context // until the node has left
	cancel     context.CancelFunc

	endingBatches map[string]*batchEnding // by batch
	leaveState
}

// blockedSubmission is a submission that waits for capacity.
type blockedSubmission struct {
	done     chan struct{} // closed when all jobs are accepted, or by dropUnstarted
	jobs     []*Job
	accepted int // so many of the first jobs are accepted and registered
}

// stateOf returns the machine of a queue.
//
// A package compiles anew each instance of a generic type that it can reach through the fields or methods of a
// type that it uses. With a typed field or a method here, each package that uses an executor would compile the
// machine, which takes seconds.
func stateOf(f *FastQueue) *taskqueue.Machine[*Job] { return f.state.(*taskqueue.Machine[*Job]) }

// NewFastQueue returns an empty queue. With refuse, submitting to a full queue fails instead of
// waiting. grace is how long Leave waits for the tasks that running work submits. NewFastQueue does no I/O.
func NewFastQueue(node *nodeapi.Node, name string, l Limits, refuse bool, grace time.Duration) *FastQueue {
	f := &FastQueue{
		node:           node,
		crew:           crewOf(node),
		name:           name,
		refuseWhenFull: refuse,
		limited:        l.Rate > 0 || l.Running > 0,
		capacity:       l.Capacity,
		start:          time.Now(),
		state:          taskqueue.New[*Job](l, 0),
		lastSession:    submitterSession,
		workers:        map[machine.Session]*fastWorker{},
		remotes:        map[transport.ID]*remoteNode{},
		blocked:        map[uint64]*blockedSubmission{},
		batches:        map[uint64]func(BatchEnd){},
		endingBatches:  map[string]*batchEnding{},
		leaveState:     leaveState{grace: grace},
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	stateOf(f).KeepAll(nil)
	stateOf(f).UseDeployRules()
	stateOf(f).SetKeyOrder(true)
	stateOf(f).SetIDRules(taskqueue.IDRules{Strict: true})
	f.crew.addQueue(f)

	if node.Links != nil {
		f.origin = uint64(node.Links.ID())
		node.SetRawHandler(KindProgress+name, f.handleProgress)
	} else {
		f.origin = rand.Uint64()
	}
	if node.Links == nil || node.IsAlone {
		f.builtin = f.addLocalWorker(NewWorker(node, runtime.GOMAXPROCS(0), nil, true))
		f.updateOfferLocked(f.builtin)
		f.builtin.local.OnOfferChange(func() { f.updateOffer(f.builtin) })
		f.tryOpenBypass()
		f.crew.add(f.builtin.local, nil)
	}

	node.AddListener((*fastListener)(f))
	fastQueuesOf(node).add(f)
	f.discoverRemotes()
	return f
}

// now returns the machine's time in ms, counted from 1. It does not need mu.
func (f *FastQueue) now() int64 { return time.Since(f.start).Milliseconds() + 1 }

// newItem returns a job as the machine takes it, with absolute times.
func (f *FastQueue) newItem(j *Job, now int64) taskqueue.Item[*Job] {
	if j.entry == nil {
		j.entry = &entry{}
	}

	s := j.Spec()
	if s.NotBefore != 0 {
		s.NotBefore += now + 1 // now is rounded down
	}
	if s.Deadline != 0 {
		s.Deadline += now
	}
	return taskqueue.Item[*Job]{Task: &j.task, Spec: s, Val: j}
}

// Submit implements Queue.
func (f *FastQueue) Submit(ctx context.Context, j *Job) error {
	err := f.submit(ctx, j)
	if err != nil {
		j.refused.Store(true)
	}
	return err
}

func (f *FastQueue) submit(ctx context.Context, j *Job) error {
	c := callerOf(ctx)
	how := f.enroll(c, j)
	if !how.awaited && f.tryBypass(j) {
		return nil
	}

	f.mu.Lock()
	f.closeBypass()
	opts, err := f.admit(c, how, j)
	if err != nil {
		f.mu.Unlock()
		return err
	}

	now := f.now()
	stateOf(f).Advance(now)
	f.oneItem[0] = f.newItem(j, now)
	f.lastReq++
	who := machine.Who{Session: submitterSession, Req: f.lastReq}
	n, waits := stateOf(f).Submit(&f.out, who, opts, f.oneItem[:])
	f.oneItem[0] = taskqueue.Item[*Job]{}

	if waits {
		_, err := f.awaitCapacity(ctx, who, opts, []*Job{j}, 0)
		return err
	}
	if n == 0 {
		f.unlock()
		return ErrFull
	}
	if j.task.Number != 0 {
		f.markAccepted(j)
		f.unlock()
		return nil
	}

	err = f.attachToExisting(j)
	f.unlock()
	return err
}

// enroll notes who submits jobs, which are of one action, and returns how they are nested. It does not need mu.
func (f *FastQueue) enroll(c caller, js ...*Job) nesting {
	if !c.isWork || len(js) == 0 {
		return nesting{}
	}

	for _, j := range js {
		j.byWork = true
	}
	how := c.nestingIn(f, js[0])
	c.addChildren(f, how, js...)
	return how
}

func (f *FastQueue) nesting() nestingQueue { return f }

func (f *FastQueue) crewOfNode() *crew { return f.crew }

// deepen implements nestingQueue.
func (f *FastQueue) deepen(js []*Job, depth uint8, key string) {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()

	tasks := make([]*taskqueue.Task[*Job], 0, len(js))
	for _, j := range js {
		if j.entry != nil && j.leader != nil {
			j = j.leader
		}
		if j.entry != nil && !j.finished {
			tasks = append(tasks, &j.task)
		}
	}
	stateOf(f).Advance(f.now())
	stateOf(f).Deepen(&f.out, depth, key, tasks...)
}

// markAccepted names an accepted job and counts it as pending.
func (f *FastQueue) markAccepted(j *Job) {
	j.name = taskName{f.origin, j.task.Number}
	if !j.counted && !j.finished {
		j.counted = true
		f.pending++
		f.holdNode(j)
	}
}

// attachToExisting makes j a second handle of the task that has its ID. It returns an error if
// that task is other work.
func (f *FastQueue) attachToExisting(j *Job) error {
	t := stateOf(f).Find(j.id)
	if t == nil || t.Identity().Excludes(j.spec.Identity()) {
		return fault.TaskConflict(j.id)
	}

	if t.Value() != j {
		j.leader, j.progressFrom = t.Value(), t.Value()
		t.Value().Notify(j)
	}
	return nil
}

// SubmitAll implements Queue.
func (f *FastQueue) SubmitAll(ctx context.Context, js []*Job) (int, error) {
	n, err := f.submitAll(ctx, js)
	markRefused(js[n:])
	return n, err
}

func (f *FastQueue) submitAll(ctx context.Context, js []*Job) (int, error) {
	c := callerOf(ctx)
	how := f.enroll(c, js...)
	if !how.awaited && f.tryBypass(js...) {
		return len(js), nil
	}

	f.mu.Lock()
	f.closeBypass()
	opts, err := f.admit(c, how, js...)
	if err != nil {
		f.mu.Unlock()
		return 0, err
	}

	now := f.now()
	stateOf(f).Advance(now)
	items := make([]taskqueue.Item[*Job], len(js))
	for i, j := range js {
		items[i] = f.newItem(j, now)
	}

	f.lastReq++
	who := machine.Who{Session: submitterSession, Req: f.lastReq}
	n, waits := stateOf(f).Submit(&f.out, who, opts, items)
	f.registerJobs(js[:n])

	if waits {
		return f.awaitCapacity(ctx, who, opts, js, n)
	}
	f.unlock()
	if n < len(js) {
		return n, ErrFull
	}
	return n, nil
}

// registerJobs records jobs that the machine has taken: as new tasks, or as handles of existing ones.
func (f *FastQueue) registerJobs(js []*Job) {
	for _, j := range js {
		if j.task.Number != 0 {
			f.markAccepted(j)
		} else if err := f.attachToExisting(j); err != nil {
			j.End(err)
		}
	}
}

// awaitCapacity waits until the machine takes js[accepted:], and returns how many of js it has
// taken in all. It is called with mu held, and unlocks it.
func (f *FastQueue) awaitCapacity(ctx context.Context, who machine.Who, opts taskqueue.SubmitOptions, js []*Job, accepted int) (int, error) {
	w := &blockedSubmission{done: make(chan struct{}), jobs: js, accepted: accepted}
	f.blocked[who.Req] = w
	f.unlock()

	if c := callerOf(ctx); c.attempt != nil && opts.Depth > 0 {
		c.attempt.awaitRoom(f)
	} else if c.isWork {
		defer f.needAll()() // if the node leaves, the spared tasks must make the room
	}
	err := await(ctx, f, w.done)

	f.mu.Lock()
	defer f.unlock()
	if f.blocked[who.Req] == w {
		stateOf(f).Advance(f.now())
		f.abandon(who, w)
	}

	if w.accepted == len(js) {
		return w.accepted, nil
	}
	if f.closedErr != nil && err == nil {
		return w.accepted, f.closedErr
	}
	return w.accepted, fmt.Errorf("%w: gave up waiting for capacity: %w", ErrFull, err)
}

// abandon takes back the jobs of a blocked submission that are not accepted yet.
func (f *FastQueue) abandon(who machine.Who, w *blockedSubmission) {
	delete(f.blocked, who.Req)
	accepted, _ := stateOf(f).AbandonSubmission(&f.out, who)
	f.registerJobs(w.jobs[w.accepted:accepted])
	w.accepted = accepted
}

// AddWorker implements Queue.
func (f *FastQueue) AddWorker(w *Worker) (leave func(ctx context.Context)) {
	f.mu.Lock()
	f.closeBypass()
	fw := f.addLocalWorker(w)
	if f.leaving.Load() {
		defer w.Close()
	}
	if f.localWorkers++; f.localWorkers == 1 && f.builtin != nil {
		f.updateOfferLocked(f.builtin)
	}
	f.unlock()

	fw.unsubscribe = w.OnOfferChange(func() { f.updateOffer(fw) })
	f.updateOffer(fw)

	return func(ctx context.Context) {
		fw.unsubscribe()
		_ = w.Await(ctx)

		f.mu.Lock()
		stateOf(f).Advance(f.now())
		stateOf(f).RemoveWorker(&f.out, fw.session, f.node.Name)
		delete(f.workers, fw.session)
		if f.localWorkers--; f.localWorkers == 0 && f.builtin != nil {
			f.updateOfferLocked(f.builtin)
		}
		f.unlock()
	}
}

// addLocalWorker gives a worker of this process a session.
func (f *FastQueue) addLocalWorker(w *Worker) *fastWorker {
	f.lastSession++
	fw := &fastWorker{f: f, session: f.lastSession, local: w}
	f.workers[fw.session] = fw
	return fw
}

// updateOffer passes the current offer of a local worker to the machine.
func (f *FastQueue) updateOffer(w *fastWorker) {
	f.mu.Lock()
	f.updateOfferLocked(w)
	f.unlock()
}

func (f *FastQueue) updateOfferLocked(w *fastWorker) {
	if f.workers[w.session] != w {
		return
	}
	stateOf(f).Advance(f.now())
	f.setOffer(w.session, f.offerOf(w))
}

// offerOf returns the current offer of a local worker.
func (f *FastQueue) offerOf(w *fastWorker) taskqueue.Offer {
	if w == f.builtin && f.localWorkers > 0 {
		return emptyOffer()
	}
	o := w.local.Offer()
	o.Prefetch, o.Bytes = 0, math.MaxInt // prefetching gains nothing within a process
	return o
}

// Cancel implements Queue.
func (f *FastQueue) Cancel(j *Job) {
	if j.HasEnded() {
		return
	}

	f.mu.Lock()
	f.closeBypass()
	if j.entry != nil && j.leader != nil {
		j = j.leader
	}
	if j.entry == nil || j.finished { // it has ended, or will in this very moment
		f.unlock()
		return
	}

	stateOf(f).Advance(f.now())
	if j.cause == nil {
		j.cause = fmt.Errorf("%w: task %s of %s", fault.ErrCancelled, j.ID(), j.spec.Kind)
	}
	_ = stateOf(f).Cancel(&f.out, &j.task) // an error means that the task has ended
	f.unlock()
}

// Find implements Queue.
func (f *FastQueue) Find(_ context.Context, j *Job) error {
	f.mu.Lock()
	t := stateOf(f).Find(j.id)
	if t == nil {
		left := f.batches == nil
		f.mu.Unlock()
		if left {
			return fault.ErrLeft
		}
		return fmt.Errorf("%w: %q", ErrNoTask, j.id)
	}

	leader := t.Value() // a report writes this field
	j.entry, j.progressFrom = &entry{leader: leader}, leader
	f.mu.Unlock()
	leader.Notify(j)
	return nil
}

// WatchBatch implements Queue.
func (f *FastQueue) WatchBatch(_ context.Context, name string, done func(BatchEnd)) (stop func(), err error) {
	f.mu.Lock()
	if f.batches == nil {
		f.mu.Unlock()
		return nil, fault.ErrLeft
	}

	f.lastReq++
	who := machine.Who{Session: submitterSession, Req: f.lastReq}
	f.batches[who.Req] = done
	stateOf(f).WatchBatch(&f.out, who, name)
	f.unlock()

	return func() {
		f.mu.Lock()
		delete(f.batches, who.Req)
		stateOf(f).UnwatchBatch(who)
		f.mu.Unlock()
	}, nil
}

// Pause implements Queue.
func (f *FastQueue) Pause(_ context.Context, reason string) error {
	f.mu.Lock()
	if f.batches == nil {
		f.mu.Unlock()
		return fault.ErrLeft
	}

	f.closeBypass()
	f.paused = reason != ""
	stateOf(f).Advance(f.now())
	if reason == "" {
		stateOf(f).Resume(&f.out)
	} else {
		stateOf(f).Pause(reason)
	}
	f.unlock()
	return nil
}

// Stats implements Queue.
func (f *FastQueue) Stats(context.Context) (Stats, error) {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()

	s := stateOf(f).Stats()
	r := Stats{
		Waiting: s.Delayed + s.Ready + s.Blocked, Ready: s.Ready, Leased: s.Leased, Parked: s.Parked, Ended: s.Ended,
		Workers: s.Workers, Slots: s.Slots, Paused: s.Paused, Unserved: s.Unserved,
	}
	if s.Oldest > 0 {
		r.Oldest = time.Duration(f.now()-s.Oldest) * time.Millisecond
	}
	return r, nil
}

// Await implements Queue.
func (f *FastQueue) Await(ctx context.Context) error {
	f.mu.Lock()
	f.closeBypass()

	f.awaited.Store(true)
	if f.idle == nil {
		f.idle = make(chan struct{})
	}
	idle := f.idle
	f.unlock()
	return await(ctx, f, idle)
}

// Close implements Queue.
func (f *FastQueue) Close(now bool) int {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()
	if f.closedErr == nil {
		f.closedErr = ErrShutdown
	}
	f.shutDown, f.sparing = true, f.sparing && !now

	if !now {
		return 0
	}
	return f.dropUnstarted(f.closedErr)
}

// dropUnstarted ends the tasks that have not started with an error, and returns their number.
func (f *FastQueue) dropUnstarted(why error) (n int) {
	stateOf(f).Advance(f.now())
	f.dropped = true

	for req, w := range f.blocked {
		if f.sparing && w.jobs[0].byWork {
			continue
		}
		who := machine.Who{Session: submitterSession, Req: req}
		f.abandon(who, w)
		n += len(w.jobs) - w.accepted
		close(w.done)
	}

	var cursor uint64
	for {
		page, next := stateOf(f).Page(taskqueue.Filter{}, cursor, 1000)
		for _, t := range page {
			if f.spares(t.Value()) {
				continue
			}
			switch t.State {
			case taskqueue.Delayed, taskqueue.Ready, taskqueue.Parked:
				t.Value().cause = why
				_ = stateOf(f).Cancel(&f.out, t)
				n++
			case taskqueue.Leased:
				n += f.recall(t.Value())
			}
		}
		if next == 0 {
			return n
		}
		cursor = next
	}
}

// unlock applies the machine's effects and unlocks mu. Then it ends the jobs and batches that have
// finished.
func (f *FastQueue) unlock() {
	f.applyEffects()
	if d := stateOf(f).Due(); d != f.due && d != 0 {
		f.setTimer(d)
	}

	n := int64(len(f.ended))
	if f.ending.Add(n) == 0 && f.pending == 0 && f.idle != nil {
		close(f.idle)
		f.idle = nil
		f.awaited.Store(false)
	}

	f.tryOpenBypass()
	if len(f.ended)+len(f.endedBatches) == 0 {
		f.mu.Unlock()
		return
	}

	batches := f.endedBatches
	f.endedBatches = nil
	var space [8]*Job // usually there is one job
	ended := append(space[:0], f.ended...)
	clear(f.ended)
	f.ended = f.ended[:0]
	f.mu.Unlock()

	for _, j := range ended {
		if f.endJob(j) {
			f.releaseBatch(j)
		} else {
			n--
		}
	}
	f.jobsEnded(n)
	for _, done := range batches {
		done()
	}
}

// jobsEnded subtracts n from ending, and wakes Await after the last job. It is called without mu.
func (f *FastQueue) jobsEnded(n int64) {
	if f.ending.Add(-n) == 0 && f.awaited.Load() {
		f.mu.Lock()
		f.unlock()
	}
}

// endJob ends a job with its task's outcome. It reports false if the result must be fetched first:
// the job ends later then. It is called without mu.
func (f *FastQueue) endJob(j *Job) bool {
	r := j.lastReport
	if r == nil {
		j.End(j.cause)
		return true
	}

	j.lastReport = nil // its payload may keep a much larger buffer alive
	if ref, ok := r.resultRef(); ok {
		f.node.Pool.Go(&fastResultFetch{f, j, ref, r.node})
		return false
	}
	j.Report(f.node, &r.Report, r.node)
	return true
}

// setTimer schedules tick for a time of the machine.
func (f *FastQueue) setTimer(due int64) {
	f.due = due
	d := time.Until(f.start.Add(durations.FromMillis(due - 1)))
	if f.timer == nil {
		f.timer = time.AfterFunc(d, f.tick)
		return
	}
	f.timer.Reset(d)
}

// tick lets the machine do all that is due.
func (f *FastQueue) tick() {
	f.mu.Lock()
	now := f.now()
	f.due = 0
	for d := stateOf(f).Due(); d != 0 && d <= now; d = stateOf(f).Due() {
		stateOf(f).Tick(&f.out, now)
		f.applyEffects()
	}
	f.unlock()
}

var (
	_ Queue            = (*FastQueue)(nil)
	_ nodeapi.Listener = (*fastListener)(nil)
)

package tasks

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/node/nodeapi"
)

// A worker stops in these steps, when the context of its Work ends or its node leaves:
//
//	closed   It gives back its queued attempts. It takes only nested tasks, which running work waits for.
//	sealed   It takes nothing. Running attempts are cancelled, if there are any.
//	stopped  Its queues have its last reports.

// Close gives back the waiting attempts. From then on the worker takes only nested ones.
func (w *Worker) Close() { w.enterPhase(phaseClosed, false) }

// seal is Close for good: the worker takes no attempt any more.
func (w *Worker) seal() { w.enterPhase(phaseSealed, false) }

// sealIfIdle seals the worker unless an attempt runs, and reports whether it is sealed.
func (w *Worker) sealIfIdle() bool { return w.enterPhase(phaseSealed, true) }

func (w *Worker) enterPhase(phase uint8, onlyIfIdle bool) (entered bool) {
	w.mu.Lock()
	if entered = w.phase >= phase; entered || onlyIfIdle && w.running > 0 {
		w.mu.Unlock()
		return entered
	}

	if w.phase == phaseOpen {
		close(w.closedCh)
	}
	if phase == phaseSealed {
		close(w.sealedCh)
		if w.running == 0 && w.watchdog != nil {
			w.watchdog.Stop()
		}
	}
	w.phase = phase

	var back []*Attempt
	for a := w.pop(); a != nil; a = w.pop() {
		back = append(back, a)
	}
	waits := w.findWaitsLocked(func(a *Attempt) bool { return !w.takesLocked(a) })
	w.mu.Unlock()

	w.notifyWatchers()
	giveBack(back)
	w.abandonWaits(waits...)
	return true
}

// Closed returns a channel that Close closes.
func (w *Worker) Closed() <-chan struct{} { return w.closedCh }

// isClosed reports whether Close was called.
func (w *Worker) isClosed() bool {
	select {
	case <-w.closedCh:
		return true
	default:
		return false
	}
}

// Drain closes the worker and waits for its running attempts. After grace it cancels them, and waits as long again.
// It returns how many still run; Leave does not wait for those.
//
// If ctx is not over, the node leaves. Then the worker stays for the tasks that the node's other work waits for.
func (w *Worker) Drain(ctx context.Context, grace time.Duration) (running int) {
	w.Close()
	graceOver := time.NewTimer(grace)
	defer graceOver.Stop()

	inTime := func(event <-chan struct{}) bool {
		select {
		case <-event:
			return true
		case <-w.sealedCh:
		case <-graceOver.C:
		}
		return false
	}
	for going := inTime(ctx.Done()); going && !w.sealIfIdle(); {
		idle := w.idleSignal()
		going = idle == nil || inTime(idle)
	}

	w.seal()
	w.Cancel()
	cancelled, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	_ = w.Await(cancelled) // abandon counts what is left
	return w.abandon()
}

// abandon makes Leave stop waiting for the running attempts, and returns their number.
func (w *Worker) abandon() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.allSlots {
		if s.attempt != nil {
			w.abandonLocked(s)
		}
	}
	return w.running
}

// runningTasks returns the attempts whose actions have not returned.
func (w *Worker) runningTasks() (all []nodeapi.RunningTask) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.allSlots {
		if a := s.attempt; a != nil && !s.returned {
			_, durable := a.Reporter.(*durableAttempt)
			all = append(all, nodeapi.RunningTask{Context: a.Context, Durable: durable, Abandoned: s.abandoned})
		}
	}
	return all
}

// crew is the workers and queues of a node, as Leave needs them.
type crew struct {
	waits atomic.Int64 // of the node's tasks, actions and handlers for tasks

	mu            sync.Mutex
	workers       map[*Worker]chan struct{} // closed when the worker has stopped; nil for a built-in one
	stopped       bool
	queues        []*FastQueue
	durableQueues []*ledgerQueue
}

type crewKey struct{}

func crewOf(node *nodeapi.Node) *crew {
	return node.Value(crewKey{}, func() any {
		c := &crew{workers: map[*Worker]chan struct{}{}}
		node.OnLeave(nodeapi.StopTasks, c.stop)
		return c
	}).(*crew) //nolint:forcetypeassert // it is ours
}

// Enlist makes Leave cancel the worker's attempts, and keep the node's session until stopped is called.
func (w *Worker) Enlist() (stopped func()) {
	c, done := crewOf(w.node), make(chan struct{})
	c.add(w, done)

	return func() {
		close(done)
		if w.Running() == 0 { // otherwise Leave has to report the attempts
			c.mu.Lock()
			delete(c.workers, w)
			c.mu.Unlock()
		}
	}
}

func (c *crew) add(w *Worker, done chan struct{}) {
	c.mu.Lock()
	c.workers[w] = done
	late := c.stopped || w.node.HasLeft()
	c.mu.Unlock()

	if late {
		w.seal()
	}
}

// beginWait records that work of the node waits for tasks, until it calls end: see Worker.offerToOthers.
func (c *crew) beginWait() (end func()) {
	c.countWait(+1)
	return func() { c.countWait(-1) }
}

func (c *crew) countWait(by int64) {
	if n := c.waits.Add(by); n != 0 && n != by {
		return
	}

	var closed []*Worker
	c.mu.Lock()
	for w := range c.workers {
		if w.isClosed() {
			closed = append(closed, w)
		}
	}
	c.mu.Unlock()

	for _, w := range closed {
		w.notifyWatchers()
	}
}

func (c *crew) addQueue(f *FastQueue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queues = append(c.queues, f)
}

func (c *crew) addDurableQueue(q *ledgerQueue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.durableQueues = append(c.durableQueues, q)
}

// RunningTasks implements nodeapi.TaskRunner.
func (c *crew) RunningTasks() (all []nodeapi.RunningTask) {
	c.mu.Lock()
	workers := slices.Collect(maps.Keys(c.workers))
	c.mu.Unlock()

	for _, w := range workers {
		all = append(all, w.runningTasks()...)
	}
	return all
}

// reportPatience is how long Leave waits for the hub's answers about tasks, once no task is worth waiting for.
const reportPatience = time.Second

// untilTasksStop returns a context that ends with ctx, or reportPatience after the last attempt that was not
// abandoned has returned.
func (c *crew) untilTasksStop(ctx context.Context) (_ context.Context, release func()) {
	const interval = 10 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)

	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		pause := func(d time.Duration) bool {
			select {
			case <-time.After(d):
				return true
			case <-ctx.Done():
				return false
			}
		}
		for slices.ContainsFunc(c.RunningTasks(), func(t nodeapi.RunningTask) bool { return !t.Abandoned }) {
			if !pause(interval) {
				return
			}
		}
		pause(reportPatience)
	})
	return ctx, func() { cancel(); watching.Wait() }
}

// stop implements nodeapi.StopFunc.
func (c *crew) stop(ctx context.Context) (unfinished int) {
	c.mu.Lock()
	c.stopped = true
	workers, queues, durableQueues := maps.Clone(c.workers), slices.Clone(c.queues), slices.Clone(c.durableQueues)
	c.mu.Unlock()

	// Parents are cancelled before their children are dropped. Otherwise they would fail for good with that error.
	for w := range workers {
		w.Cancel()
	}
	for w := range workers {
		w.seal()
		w.Cancel() // another attempt may have started
	}
	for _, f := range queues {
		f.stopSparing()
	}

	ctx, release := c.untilTasksStop(ctx)
	defer release()
	for w, done := range workers {
		if done == nil {
			_ = w.Await(ctx) // Running counts what is left
		} else {
			select {
			case <-done:
			case <-ctx.Done():
			}
		}
		unfinished += w.Running()
	}

	for _, q := range durableQueues {
		q.settleSubmissions(ctx)
	}
	return unfinished
}

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/tasks"
)

// defaultAhead is the default of the option Ahead.
const defaultAhead = 1000

// collector queues jobs in the order in which they end, for one reader.
type collector struct {
	mu    sync.Mutex
	ended []*tasks.Job
	wake  chan struct{} // size 1: one pending signal covers any number of jobs
}

func newCollector() *collector { return &collector{wake: make(chan struct{}, 1)} }

// JobEnded implements tasks.Listener.
func (c *collector) JobEnded(j *tasks.Job) {
	c.mu.Lock()
	c.ended = append(c.ended, j)
	c.mu.Unlock()

	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// hasNext reports whether next would return without waiting.
func (c *collector) hasNext() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.ended) > 0
}

// poll removes and returns the next ended job, or nil if there is none.
func (c *collector) poll() *tasks.Job {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.ended) == 0 {
		return nil
	}
	j := c.ended[0]
	c.ended[0] = nil
	c.ended = c.ended[1:]
	return j
}

// next is like poll, but waits for a job of q.
func (c *collector) next(ctx context.Context, q tasks.Queue) (*tasks.Job, error) {
	for {
		if j := c.poll(); j != nil {
			return j, nil
		}
		if err := tasks.Await(ctx, q, c.wake); err != nil {
			return nil, err
		}
	}
}

// AsCompleted yields the futures in the order in which they end. The error of a task comes from the Wait of its future.
//
// If ctx ends first, AsCompleted yields an error that wraps ctx's cause, and stops. The future beside that error belongs
// to no task, and its Wait returns the same error. The remaining tasks continue.
func AsCompleted[Out any](ctx context.Context, fs ...*Future[Out]) iter.Seq2[*Future[Out], error] {
	return func(yield func(*Future[Out], error) bool) {
		c := newCollector()
		for _, f := range fs {
			f.job.Notify(c)
			tasks.ExpectJobs(ctx, f.core.queue, &f.job)
		}

		for ended := range fs {
			j, err := c.next(ctx, fs[0].core.queue)
			if err != nil {
				err = fmt.Errorf("stopped waiting for %d of %d tasks: %w", len(fs)-ended, len(fs), err)
				yield(failedFuture[Out](fs[0].core, err), err)
				return
			}
			if !yield(futureOf[Out](j), nil) {
				return
			}
		}
	}
}

// failedFuture returns a future that has no task, and has ended with err. A loop that ignores the second value of
// AsCompleted gets the error from it.
func failedFuture[Out any](e *core, err error) *Future[Out] {
	f := &foundTask[Out]{}
	f.core = e
	f.job.Init(&tasks.Spec{}, "", nil, f)
	f.job.End(err)
	return &f.Future
}

// Map runs a for each input and yields the results as they arrive or, with [Ordered], in the order
// of the inputs. It reads inputs as the caller consumes results, so that at most [Ahead] tasks are
// in progress. Leaving the loop cancels the remaining tasks.
//
// If a task fails, Map yields its error and continues. If a submission fails or ctx ends, Map
// yields that error and stops.
//
// With Config.Refuse, Map stays within the executor's Capacity, so it is refused only while other
// submitters fill the executor.
func Map[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], ins iter.Seq[In], opts ...TaskOption) iter.Seq2[Out, error] {
	return func(yield func(Out, error) bool) {
		var none Out
		m := &mapRun[In, Out]{ex: ex, ended: newCollector(), pending: map[*tasks.Job]bool{}}
		if err := m.init(ctx, a, opts); err != nil {
			yield(none, err)
			return
		}

		next, stop := iter.Pull(ins)
		defer stop()
		defer m.cancelPending()
		progress := m.opts.bar.show(a.Name)
		defer progress.stop()

		more := true
		for {
			// Submit ahead. From streamLimit on a submission may wait, so a ready result goes first.
			for more && len(m.pending) < m.opts.ahead && !(len(m.pending) >= m.streamLimit && m.hasNext()) {
				var in In
				if in, more = next(); !more {
					break
				}
				if err := m.submit(ctx, in); err != nil {
					yield(none, err)
					return
				}
			}
			if len(m.pending) == 0 {
				return
			}

			j, err := m.next(ctx)
			if err != nil {
				yield(none, ex.waitError(fmt.Sprintf("stopped the map over executor %q", ex.name), a.Name, err))
				return
			}
			delete(m.pending, j)
			if refused, ok := errors.AsType[*tasks.NotTaken](j.Err()); ok {
				yield(none, ex.submitError(refused.Err))
				return
			}

			progress.add()
			if !yield(futureOf[Out](j).out, j.Err()) {
				return
			}
		}
	}
}

// mapRun is the state of one iteration over Map. Only the iterating goroutine uses it.
type mapRun[In, Out any] struct {
	ex          *Executor
	prepared    *preparedAction[In, Out]
	opts        *options
	ended       *collector
	stream      submitter           // a tasks.Stream if the queue is durable, else the queue itself
	streamLimit int                 // with this many pending tasks, further ones bypass the stream
	pending     map[*tasks.Job]bool // submitted but not yet yielded
	order       []*tasks.Job        // the pending jobs in input order; only with Ordered
}

// submitter is a tasks.Queue or a *tasks.Stream.
type submitter interface {
	Submit(ctx context.Context, j *tasks.Job) error
}

// init validates the arguments of Map and sets the limits.
func (m *mapRun[In, Out]) init(ctx context.Context, a *distgear.Action[In, Out], opts []TaskOption) (err error) {
	if err := checkAccepting(ctx, m.ex); err != nil {
		return err
	}
	if m.prepared = prepareAction(m.ex.core, a); m.prepared.err != nil {
		return m.prepared.err
	}
	if m.opts, err = parseOptions(&m.prepared.spec, opts, true); err != nil {
		return err
	}
	if m.opts.ahead == 0 {
		m.opts.ahead = defaultAhead
	}

	// An executor with Refuse must not refuse a Map because of the Map's own tasks. A stream would
	// fill it, however quick the workers are, and other submitters would be refused. So the stream
	// gets only a part of the Capacity, and each submission beyond that waits for its answer.
	m.streamLimit = m.opts.ahead
	if m.ex.cfg.Refuse {
		capacity := cmp.Or(m.ex.cfg.Capacity, defaultCapacity)
		m.opts.ahead, m.streamLimit = min(m.opts.ahead, capacity), capacity/4
	}

	tasks.ExpectAction(ctx, m.ex.queue, a.Name)
	m.stream = m.ex.queue
	if q, ok := m.ex.queue.(*tasks.DurableQueue); ok {
		m.stream = q.Stream()
	}
	return nil
}

// hasNext reports whether a result can be yielded without waiting.
func (m *mapRun[In, Out]) hasNext() bool {
	if m.opts.ordered {
		return len(m.order) > 0 && m.order[0].HasEnded()
	}
	return m.ended.hasNext()
}

func (m *mapRun[In, Out]) submit(ctx context.Context, in In) error {
	t := &task[In, Out]{}
	if err := t.init(ctx, m.ex.core, m.prepared, in, &m.opts.spec, ""); err != nil {
		return err
	}
	if !m.opts.ordered {
		t.job.Notify(m.ended)
	}

	to := m.stream
	if len(m.pending) >= m.streamLimit {
		to = m.ex.queue
	}
	if err := to.Submit(ctx, &t.job); err != nil {
		return m.ex.submitError(err)
	}

	tasks.ExpectJobs(ctx, m.ex.queue, &t.job)
	m.pending[&t.job] = true
	if m.opts.ordered {
		m.order = append(m.order, &t.job)
	}
	return nil
}

// next waits for the result to be yielded next.
func (m *mapRun[In, Out]) next(ctx context.Context) (*tasks.Job, error) {
	if !m.opts.ordered {
		return m.ended.next(ctx, m.ex.queue)
	}

	j := m.order[0]
	if err := j.Wait(ctx, m.ex.queue, &m.ex.waiters); err != nil {
		return nil, err
	}
	m.order[0] = nil
	m.order = m.order[1:]
	return j, nil
}

// cancelPending cancels the tasks whose results will not be read.
func (m *mapRun[In, Out]) cancelPending() {
	if s, ok := m.stream.(*tasks.Stream); ok {
		s.Stop()
	}
	for j := range m.pending {
		m.ex.queue.Cancel(j)
	}
}

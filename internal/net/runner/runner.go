// Package runner runs commands on reusable goroutines, and provides their contexts.
//
//	p := runner.New()
//	p.Go(task) // task.Run() runs soon, on a goroutine of the pool
//	p.Close()  // waits for all tasks
//
// # Files
//
//	runner.go   Pool, the goroutines and their queue
//	context.go  Context, a context that allocates only when it is waited for
//	progress.go Progress, what an attempt reports of itself
//	running.go  the commands that a Pool runs now
//	gauge.go    Gauge, a count of work in flight
package runner

import "sync"

// maxIdle is how many goroutines are kept waiting for the next burst.
const maxIdle = 64

// A Task is work that a Pool runs once. It must recover its own panics.
type Task interface{ Run() }

// A Pool runs tasks on as many goroutines as they need. The zero value is ready to use. It is safe
// for concurrent use.
//
// Invariant: while tasks are queued, one goroutine is waking to take the next. So a task that
// blocks never delays those behind it. At most one goroutine is waking at a time, as in the Go
// scheduler, so a stream of short tasks runs on as few goroutines as can keep up, without a wake-up
// per task. Tasks run without mu.
type Pool struct {
	wg sync.WaitGroup

	mu     sync.Mutex
	queue  []Task // a ring buffer; its length is a power of two
	head   int
	count  int
	idle   []*worker // last in, first out: warm stacks first
	waking bool      // a goroutine was woken or started, and has not yet taken mu
	closed bool

	threads *thread // a list of all goroutines
}

// A worker is an idle goroutine. wake has capacity 1, so that waking it never blocks.
type worker struct{ wake chan struct{} }

// New returns an empty pool.
func New() *Pool { return &Pool{} }

// Go queues t, and never blocks. After Close, t still runs, but Close may not wait for it.
func (p *Pool) Go(t Task) {
	p.mu.Lock()
	p.push(t)
	p.wakeLocked(!p.closed)
	p.mu.Unlock()
}

// GoAll is Go for several tasks, with one lock and one wake-up.
func (p *Pool) GoAll(ts []Task) {
	if len(ts) == 0 {
		return
	}

	p.mu.Lock()
	for _, t := range ts {
		p.push(t)
	}
	p.wakeLocked(!p.closed)
	p.mu.Unlock()
}

// Close waits until all tasks have run and the pool's goroutines are gone.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	for _, w := range p.idle {
		w.wake <- struct{}{}
	}
	p.idle = nil
	p.mu.Unlock()

	p.wg.Wait()
}

func (p *Pool) push(t Task) {
	if p.count == len(p.queue) {
		q := make([]Task, max(16, 2*len(p.queue)))
		for i := range p.count {
			q[i] = p.queue[(p.head+i)&(len(p.queue)-1)]
		}
		p.queue, p.head = q, 0
	}

	p.queue[(p.head+p.count)&(len(p.queue)-1)] = t
	p.count++
}

func (p *Pool) pop() Task {
	t := p.queue[p.head]
	p.queue[p.head] = nil
	p.head = (p.head + 1) & (len(p.queue) - 1)
	p.count--

	if p.count == 0 && len(p.queue) > 4096 {
		p.queue = nil // release the memory of a burst
	}
	return t
}

// wakeLocked wakes or starts a goroutine, unless one is waking already. A new goroutine is owned if
// Close waits for it. That is allowed only while the pool is open, or if the caller is itself
// owned.
func (p *Pool) wakeLocked(owned bool) {
	if p.waking {
		return
	}
	p.waking = true

	if n := len(p.idle); n > 0 {
		w := p.idle[n-1]
		p.idle = p.idle[:n-1]
		w.wake <- struct{}{}
		return
	}

	if owned {
		p.wg.Add(1)
		go p.workOwned()
		return
	}
	go p.work(false)
}

func (p *Pool) workOwned() {
	defer p.wg.Done()
	p.work(true)
}

// work runs tasks, and sleeps while there are none. It returns when the queue is empty and the pool
// is closed or has enough idle goroutines.
func (p *Pool) work(owned bool) {
	var w *worker // allocated late: most goroutines whose handler blocks never become idle
	p.mu.Lock()
	p.waking = false
	self := p.addThreadLocked()
	defer p.removeThread(self) // a task may end this goroutine

	for {
		if p.count == 0 {
			if p.closed || len(p.idle) >= maxIdle {
				p.mu.Unlock()
				return
			}

			if w == nil {
				w = &worker{make(chan struct{}, 1)}
			}
			p.idle = append(p.idle, w)
			p.mu.Unlock()
			<-w.wake
			p.mu.Lock()
			p.waking = false
			continue
		}

		t := p.pop()
		if p.count > 0 {
			p.wakeLocked(owned)
		}
		if c, ok := t.(Command); ok {
			self.running = c.CommandContext()
		}
		p.mu.Unlock()

		t.Run()
		p.mu.Lock()
		self.running = nil
	}
}

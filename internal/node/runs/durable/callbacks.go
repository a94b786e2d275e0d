package durable

import (
	"context"
	"sync"

	"github.com/distgear/distgear/internal/net/runner"
)

// callbackQueue calls functions in order on a goroutine of the node. The ledger's answers go
// through it because their receivers may append again, and hold locks when they do.
type callbackQueue struct {
	pool *runner.Pool

	mu      sync.Mutex
	todo    []func()
	spare   []func()
	running bool
}

// push queues a call of f. It does not block.
func (q *callbackQueue) push(f func()) {
	q.mu.Lock()
	q.todo = append(q.todo, f)
	start := !q.running
	q.running = true
	q.mu.Unlock()

	if start {
		q.pool.Go(q)
	}
}

// flush waits until the functions that were pushed so far have returned. It returns false if ctx
// ends first.
func (q *callbackQueue) flush(ctx context.Context) bool {
	q.mu.Lock()
	if !q.running {
		q.mu.Unlock()
		return true
	}
	flushed := make(chan struct{})
	q.todo = append(q.todo, func() { close(flushed) })
	q.mu.Unlock()

	select {
	case <-flushed:
		return true
	case <-ctx.Done():
		return false
	}
}

// Run implements runner.Task.
func (q *callbackQueue) Run() {
	q.mu.Lock()
	for len(q.todo) > 0 {
		todo := q.todo
		q.todo = q.spare[:0]
		q.mu.Unlock()

		for i, f := range todo {
			f()
			todo[i] = nil
		}

		q.mu.Lock()
		q.spare = todo
	}
	q.running = false
	q.mu.Unlock()
}

package runner

import (
	"context"
	"sync/atomic"
)

// A Gauge counts work in flight, and lets one goroutine wait until there is none. The zero value is
// ready to use. It is safe for concurrent use.
type Gauge struct {
	count  atomic.Int64
	closed atomic.Bool
	idle   atomic.Pointer[chan struct{}] // wakes Drained; capacity 1, so no wake-up is lost
}

// Begin increments the count.
func (g *Gauge) Begin() { g.count.Add(1) }

// Hold increments the count unless the gauge is closed, and reports whether it did.
func (g *Gauge) Hold() bool {
	if g.closed.Load() {
		return false
	}
	g.count.Add(1)
	return true
}

// Close makes later calls of Hold fail.
func (g *Gauge) Close() { g.closed.Store(true) }

// Closed reports whether Close was called.
func (g *Gauge) Closed() bool { return g.closed.Load() }

// Done decrements the count.
func (g *Gauge) Done() {
	if g.count.Add(-1) == 0 {
		if idle := g.idle.Load(); idle != nil {
			select {
			case *idle <- struct{}{}:
			default:
			}
		}
	}
}

// Count returns the count.
func (g *Gauge) Count() int { return int(g.count.Load()) }

// Drained waits until the count is zero. It returns false if ctx ends first. Only one goroutine may
// wait at a time.
func (g *Gauge) Drained(ctx context.Context) bool {
	idle := make(chan struct{}, 1)
	g.idle.Store(&idle)

	for g.count.Load() > 0 {
		select {
		case <-idle:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

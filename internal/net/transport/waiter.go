package transport

import (
	"context"
	"sync/atomic"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Waiter is a Receiver that one goroutine waits for. Only the first report
// counts.
type Waiter struct {
	state atomic.Uint32
	rep   wire.Report
	done  chan struct{} // buffer of 1: the waiting goroutine may be gone
	hook  runner.Hook   // the waiter itself

	progress atomic.Pointer[string] // the last value that the command has reported; nil: none

	hooked bool // a Cancel may still hold the hook, so the waiter must not be reused
}

// The states of a Waiter.
const (
	waiterOpen    uint32 = iota
	waiterClaimed        // by a report that is being written
	waiterReported
	waiterCancelled
)

// NewWaiter returns a Waiter.
func NewWaiter() *Waiter {
	w := &Waiter{done: make(chan struct{}, 1)}
	w.hook = (*cancelHook)(w)
	return w
}

// Report implements Receiver.
func (w *Waiter) Report(r wire.Report) {
	if w.state.CompareAndSwap(waiterOpen, waiterClaimed) {
		w.rep = w.withProgress(r)
		w.state.Store(waiterReported)
		w.done <- struct{}{}
	}
}

// cancelHook is a Waiter in its role as the hook of a runner.Context.
type cancelHook Waiter

// Cancelled implements runner.Hook.
func (h *cancelHook) Cancelled() {
	if h.state.CompareAndSwap(waiterOpen, waiterCancelled) {
		h.done <- struct{}{}
	}
}

// Wait waits for the report and stores it in r. It returns false if ctx ends first.
func (w *Waiter) Wait(ctx context.Context, r *wire.Report) bool {
	// A handler that waits for another command passes a runner.Context. A hook saves that context's Done
	// channel, and waiting for one channel takes half the memory of waiting for two.
	if c, ok := ctx.(*runner.Context); ok && c.SetHook(&w.hook) {
		<-w.done
		w.hooked = !c.ClearHook(&w.hook)
		if w.state.Load() == waiterCancelled {
			return false
		}
	} else if !w.waitOrDone(ctx) {
		return false
	}

	*r = w.rep
	return true
}

// waitOrDone waits for the report, and returns false if ctx ends first.
func (w *Waiter) waitOrDone(ctx context.Context) bool {
	done := ctx.Done()
	if done == nil {
		<-w.done
		return true
	}

	select {
	case <-w.done:
		return true
	case <-done:
		return false
	}
}

// reset prepares w for reuse. Nothing else may reference it.
func (w *Waiter) reset() {
	w.rep = wire.Report{}
	if w.progress.Load() != nil {
		w.progress.Store(nil)
	}
	w.state.Store(waiterOpen)
}

package context

// This file brings the contexts of requests and statements to home.

import (
	"runtime"
	"sync"
	"unsafe"
)

// A DGSent is a context on its way to a client at home.
type DGSent struct {
	ctx      Context
	done     <-chan struct{}
	hasEnded bool
}

// DGSend runs on the goroutine that has the context, which is likely to have its tokens too.
func DGSend(ctx Context) DGSent {
	done := ctx.Done()
	return DGSent{ctx, done, done != nil && ctx.Err() != nil}
}

// DGIsShared reports whether another process may cancel a context.
func DGIsShared(ctx Context) bool {
	done := ctx.Done()
	object := (*[2]unsafe.Pointer)(unsafe.Pointer(&ctx))[1]
	return done != nil && (runtime.DGIsShared(object) || runtime.DGChannelIndex(*(*unsafe.Pointer)(unsafe.Pointer(&done))) != 0)
}

// A DGRelay ends a private context when a shared one ends. A client must not have the shared one, nor a child of it: a
// context points to its children, so all that the client hangs on it would become shared. A nil relay does nothing.
type DGRelay struct {
	from DGSent
	to   *cancelCtx

	stopped  chan struct{}
	stopOnce sync.Once
}

// Relay runs at home. It returns a context with the same values, deadline, error and cause.
func (s DGSent) Relay() (Context, *DGRelay) {
	if s.done == nil {
		return s.ctx, nil
	}

	r := &DGRelay{from: s, to: &cancelCtx{Context: s.ctx}, stopped: make(chan struct{})}
	if s.hasEnded {
		r.end()
		return r.to, r
	}

	go func() {
		select {
		case <-s.done:
			r.end()
		case <-r.stopped:
		}
	}()
	return r.to, r
}

// Source returns the shared context.
func (r *DGRelay) Source() Context { return r.from.ctx }

func (r *DGRelay) end() { r.to.cancel(false, r.from.ctx.Err(), Cause(r.from.ctx)) }

// CatchUp ends the private context now if the shared one has ended. The relay's goroutine may not have run yet.
func (r *DGRelay) CatchUp() {
	if r == nil {
		return
	}

	select {
	case <-r.from.done:
		r.end()
	default:
	}
}

// Stop ends the relay's goroutine, and leaves the private context as it is.
func (r *DGRelay) Stop() {
	if r != nil {
		r.stopOnce.Do(func() { close(r.stopped) })
	}
}

package runner

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
)

// Context is the context of one command. It ends by Cancel or at its deadline. Embed it in a struct
// that lives as long as the command. The zero value has no deadline and no key, and is not
// cancelled.
//
// Most commands never wait for their context, so the channel and the timer are created only by the
// first call of Done or AfterFunc. Cancel sets err and then loads waiters; ensureWaiters sets
// waiters and then loads err. So if they race, at least one of them wakes the waiters.
//
// Context has the AfterFunc method that package context looks for, so derived contexts need no
// goroutine.
type Context struct {
	CommandKey string         // the command's idempotency key; see Key
	Scope      *observe.Scope // for logs and traces; set before the handler is called
	Progress   Progress       // what the action reports of itself
	deadline   atomic.Int64   // in ns since 1970; zero means none
	waiters    atomic.Pointer[waiters]
	hook       atomic.Pointer[Hook]
	holder     atomic.Pointer[Holder]
	err        atomic.Uint32 // index into errs
	Builtin    atomic.Bool   // the command is one of the library's own requests, for which Leave does not wait
}

// waiters is the part of a Context that only Done and AfterFunc need.
type waiters struct {
	mu         sync.Mutex
	done       chan struct{}
	timer      *time.Timer
	afterFuncs map[int]func()
	nextID     int
	closed     bool
}

var errs = [...]error{nil, context.Canceled, context.DeadlineExceeded}

// Key is the context key for which Value returns CommandKey.
type Key struct{}

type commandKey struct{}

// CommandOf returns the Context from which ctx is derived, or nil.
func CommandOf(ctx context.Context) *Context {
	c, _ := ctx.Value(commandKey{}).(*Context)
	return c
}

// A Hook is notified when a context is cancelled. It must not block.
type Hook interface{ Cancelled() }

// SetHook registers the context's only hook, which is cheaper than calling Done. If it returns
// true, ClearHook must follow. It returns false if the context has a hook or a deadline, or is
// already cancelled; the caller must then use Done.
func (c *Context) SetHook(h *Hook) bool {
	if c.deadline.Load() != 0 || !c.hook.CompareAndSwap(nil, h) {
		return false
	}
	if c.err.Load() != 0 {
		c.hook.CompareAndSwap(h, nil)
		return false
	}
	return true
}

// ClearHook removes the hook. It returns false if Cancel has already taken it. Cancel may then
// still be about to call the hook, so the hook must not be reused.
func (c *Context) ClearHook(h *Hook) bool { return c.hook.CompareAndSwap(h, nil) }

// SetDeadline sets the deadline. Call it once, before a handler gets the context. A time after the year 2262,
// which UnixNano cannot represent, means no deadline.
func (c *Context) SetDeadline(t time.Time) {
	deadline := t.UnixNano()
	if t.Unix() >= math.MaxInt64/int64(time.Second) {
		deadline = 0
	}
	c.deadline.Store(deadline) // the caller of Pool.Running may read it already

	if w := c.waiters.Load(); w != nil { // the node has waited under the context, before the command began
		c.startTimer(w)
	}
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) {
	if c.deadline.Load() == 0 {
		return time.Time{}, false
	}
	return time.Unix(0, c.deadline.Load()), true
}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	switch key.(type) {
	case Key:
		return c.CommandKey
	case commandKey:
		return c
	}
	return c.Scope.Value(key)
}

// ensureWaiters returns c.waiters. The first call creates it and starts the deadline's timer.
func (c *Context) ensureWaiters() *waiters {
	if w := c.waiters.Load(); w != nil {
		return w
	}

	w := &waiters{done: make(chan struct{})}
	if !c.waiters.CompareAndSwap(nil, w) {
		return c.waiters.Load()
	}

	if c.err.Load() != 0 {
		c.wakeWaiters(w)
		return w
	}
	c.startTimer(w)
	return w
}

// startTimer starts the timer of the deadline, if there is a deadline and no timer yet.
func (c *Context) startTimer(w *waiters) {
	if c.deadline.Load() == 0 {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed && w.timer == nil {
		w.timer = time.AfterFunc(time.Until(time.Unix(0, c.deadline.Load())), func() { c.Cancel(context.DeadlineExceeded) })
	}
}

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} { return c.ensureWaiters().done }

// Err implements context.Context.
func (c *Context) Err() error {
	if c.err.Load() == 0 && c.deadline.Load() != 0 && time.Now().UnixNano() >= c.deadline.Load() {
		c.Cancel(context.DeadlineExceeded)
	}
	return c.Cancelled()
}

// AfterFunc runs f in its own goroutine once the context is done. stop prevents that, and reports
// whether it was in time.
func (c *Context) AfterFunc(f func()) (stop func() bool) {
	w := c.ensureWaiters()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		go f()
		return func() bool { return false }
	}

	if w.afterFuncs == nil {
		w.afterFuncs = map[int]func(){}
	}
	id := w.nextID
	w.nextID++
	w.afterFuncs[id] = f

	return func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		_, ok := w.afterFuncs[id]
		delete(w.afterFuncs, id)
		return ok
	}
}

// Cancel ends the context with err, which is context.Canceled or context.DeadlineExceeded. Only the
// first call has an effect.
func (c *Context) Cancel(err error) {
	i := uint32(1)
	if errors.Is(err, context.DeadlineExceeded) {
		i = 2
	}
	if !c.err.CompareAndSwap(0, i) {
		return
	}

	if h := c.hook.Swap(nil); h != nil {
		(*h).Cancelled()
	}
	if w := c.waiters.Load(); w != nil {
		c.wakeWaiters(w)
	}
}

// wakeWaiters closes the channel and starts the AfterFuncs. Both Cancel and ensureWaiters may call
// it; the second call does nothing.
func (c *Context) wakeWaiters(w *waiters) {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return
	}

	w.closed = true
	close(w.done)
	if w.timer != nil {
		w.timer.Stop()
	}
	after := w.afterFuncs
	w.afterFuncs = nil
	w.mu.Unlock()

	for _, f := range after {
		go f()
	}
}

// Cancelled is like Err, but does not read the clock to find that the deadline has passed.
func (c *Context) Cancelled() error { return errs[c.err.Load()] }

package context

// In a server that inherits work, a stored context goes on in the successor of the active copy, as its goroutines do.
//
// The state has its parent, its channel, and how it has ended. It lacks its children, of which most serve one call, and
// would change the state each time. So the successor links a context to its parent and its deadline at its first use.

import (
	"runtime"
	"time"
	"unsafe"
)

// A dgUnlinked is among the children of a context that another copy has stored, until this one has linked it.
type dgUnlinked struct{ hasDeadline bool }

func (dgUnlinked) cancel(bool, error, error) {}
func (dgUnlinked) Done() <-chan struct{}     { return nil }

// dgMarkUnlinked is the Close of a runtime.DGClosedForm. That of a timerCtx precedes that of the cancelCtx within it.
func dgMarkUnlinked(p unsafe.Pointer, hasDeadline bool) {
	if c := (*cancelCtx)(p); c.children == nil {
		c.children = map[canceler]struct{}{dgUnlinked{hasDeadline}: {}}
	}
}

func (c *cancelCtx) Done() <-chan struct{} {
	if runtime.DGInherits && c.dgPrepareUse() {
		return closedchan
	}
	c.dgCatchUp()
	return c.DoneNative()
}

func (c *cancelCtx) Err() error {
	if runtime.DGInherits && c.dgPrepareUse() {
		return Canceled
	}
	c.dgCatchUp()
	return c.ErrNative()
}

// dgPrepareUse links the context if need be. It reports whether that is to act as cancelled although it is not.
func (c *cancelCtx) dgPrepareUse() (hasLostClient bool) {
	if !runtime.DGIsShared(unsafe.Pointer(c)) {
		return false
	}

	// The mark is there before any goroutine sees the context, so the test for nil needs no lock.
	if c.children != nil {
		c.dgLinkIfMarked()
	}
	return !runtime.DGHasOneActive && c.dgHasLostClient()
}

// dgLinkIfMarked may run on several goroutines at once, so that none sees a context as live that is about to end.
func (c *cancelCtx) dgLinkIfMarked() {
	c.mu.Lock()
	_, isPlain := c.children[dgUnlinked{false}]
	_, hasDeadline := c.children[dgUnlinked{true}]
	c.mu.Unlock()

	switch {
	case !isPlain && !hasDeadline:
		return
	case c.err.Load() != nil:
		c.dgCompleteCancel()
	case dgIsOfRequest(c):
		c.cancel(false, Canceled, nil)
	case hasDeadline:
		(*timerCtx)(unsafe.Pointer(c)).dgLink()
	default:
		c.propagateCancel(c.Context, c)
		c.dgFollowSignals()
	}

	c.mu.Lock()
	delete(c.children, dgUnlinked{hasDeadline})
	c.mu.Unlock()
}

// dgCompleteCancel closes the channel, in case the copy has died in the middle of cancel.
func (c *cancelCtx) dgCompleteCancel() {
	c.DoneNative()
	c.mu.Lock()
	defer c.mu.Unlock()

	done := c.done.Load().(chan struct{})
	select {
	case <-done:
	default:
		close(done)
	}
}

// dgLink does what WithDeadline has done in the copy that made the context. The cause of the deadline is lost.
func (c *timerCtx) dgLink() {
	expire := func() { c.cancel(true, DeadlineExceeded, nil) }
	c.propagateCancel(c.Context, c)
	left := time.Until(c.deadline)
	if left <= 0 {
		expire()
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err.Load() == nil && c.timer == nil {
		c.timer = time.AfterFunc(left, expire)
	}
}

// dgSignalKey marks the parent of a context that start-up has made with signal.NotifyContext. Its name is stored.
type dgSignalKey struct{}

// dgSignalContext is the first such context of this copy, or nil. It is constant from the join on.
var dgSignalContext Context

// DGWithSignals calls notify, which is signal.NotifyContext.
func DGWithSignals(parent Context, notify func(Context) (Context, CancelFunc)) (Context, CancelFunc) {
	if !runtime.DGInherits || !runtime.DGAwaitsJoin.Load() || dgSignalContext != nil {
		return notify(parent)
	}

	ctx, stop := notify(WithValue(parent, dgSignalKey{}, true))
	dgSignalContext = ctx
	return ctx, stop
}

// dgFollowSignals lets an earlier copy's context for signals end with that of this copy.
func (c *cancelCtx) dgFollowSignals() {
	if parent, hasValue := c.Context.(*valueCtx); hasValue && parent.key == (dgSignalKey{}) && dgSignalContext != nil {
		AfterFunc(dgSignalContext, func() { c.cancel(true, Canceled, nil) })
	}
}

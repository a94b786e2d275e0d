package context

// This file keeps the contexts of a member's tasks out of their parents, and their timers out of the member.
//
// A context that registers with a shared parent needs that parent's mutex twice, which would visit one process after the
// other. And a timer would be lost with its member. So a goroutine at home follows the parent and the deadline, and the
// task waits for nothing. Go allows a channel of Done to close some time after a cancellation. Err and Done do not depend
// on that goroutine, because they look at the parent and the clock themselves.

import (
	"internal/athome"
	"internal/distgear/member"
	"runtime"
	"time"
)

// A dgFollower is a constant part of a context that may hear late of its end.
type dgFollower struct {
	// isRegistered is set if the context is an ordinary child, and only an ancestor hears late.
	isRegistered bool

	deadline time.Time // zero unless the goroutine at home keeps it
	cause    error
}

func withCancel(parent Context) *cancelCtx {
	if parent == nil || !member.Tracked() || !member.LeavesContextToHome(DGIsShared(parent), false) {
		return withCancelNative(parent)
	}

	c := &cancelCtx{}
	c.dgFollow(parent, &dgFollower{})
	return c
}

func WithDeadlineCause(parent Context, d time.Time, cause error) (Context, CancelFunc) {
	if parent == nil || !member.Tracked() || time.Until(d) <= 0 {
		return WithDeadlineCauseNative(parent, d, cause)
	}
	if earlier, has := parent.Deadline(); has && earlier.Before(d) {
		return WithCancel(parent)
	}
	if !member.LeavesContextToHome(DGIsShared(parent), true) {
		return WithDeadlineCauseNative(parent, d, cause)
	}

	// Like a timer, the follower ignores later changes of the wall clock.
	c := &timerCtx{deadline: d}
	c.dgFollow(parent, &dgFollower{deadline: time.Now().Add(time.Until(d)), cause: cause})
	return c, func() { c.cancel(true, Canceled, nil) }
}

// dgFollow takes the place of propagateCancel.
func (c *cancelCtx) dgFollow(parent Context, follower *dgFollower) {
	c.Context, c.dgFollower = parent, follower
	if c.Err() != nil {
		return
	}

	done, parentDone := c.DoneNative(), parent.Done()
	athome.Start(func() {
		var expired <-chan time.Time
		if !follower.deadline.IsZero() {
			timer := time.NewTimer(time.Until(follower.deadline))
			defer timer.Stop()
			expired = timer.C
		}

		select {
		case <-done:
		case <-parentDone:
			c.dgCatchUp()
		case <-expired:
			c.dgCatchUp()
			c.cancel(false, DeadlineExceeded, follower.cause)
		}
	})
}

// dgCatchUp ends the context if it should have ended by now. The caller holds the mutex of no context.
func (c *cancelCtx) dgCatchUp() {
	follower := c.dgFollower
	if follower == nil || c.err.Load() != nil {
		return
	}

	if err := c.Context.Err(); err != nil {
		c.cancel(false, err, Cause(c.Context))
	} else if !follower.deadline.IsZero() && time.Until(follower.deadline) <= 0 {
		c.cancel(false, DeadlineExceeded, follower.cause)
	}
}

// dgNearest returns the context whose end a context shares, or nil. Only a run has followers.
func dgNearest(ctx Context) *cancelCtx {
	if runtime.DGProcess == 0 || runtime.DGIsCopy {
		return nil
	}
	c, _ := ctx.Value(&cancelCtxKey).(*cancelCtx)
	return c
}

// dgInheritFollower precedes an ordinary child's registration.
func (c *cancelCtx) dgInheritFollower(parent Context) {
	if p := dgNearest(parent); p != nil && p.dgFollower != nil {
		c.dgFollower = &dgFollower{isRegistered: true}
	}
}

// dgIsUnregistered reports whether a child is unknown to its parent.
func dgIsUnregistered(child canceler) bool {
	var follower *dgFollower
	switch c := child.(type) {
	case *cancelCtx:
		follower = c.dgFollower
	case *timerCtx:
		follower = c.dgFollower
	}
	return follower != nil && !follower.isRegistered
}

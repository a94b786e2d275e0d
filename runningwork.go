package distgear

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Running work is what Leave waits for: the handlers, actions and tasks that run on a node. It may
// start further commands on its node while that drains, because it must not fail for the leave. All
// other callers may not, or Leave would never end.

// isRunningWork reports whether ctx is that of a handler, action or task on this node, or is derived
// from one. It reports false for all contexts once the time for follow-ups is over.
func (n *Node) isRunningWork(ctx context.Context) bool {
	s := observe.ScopeOf(ctx)
	return s != nil && s.Node == n && (!n.draining.Load() || n.admitsFollowUps())
}

// followUpTimeout is how long follow-ups may start further commands, once the work that Leave found has ended.
const followUpTimeout = 30 * time.Second

// followUpLimit ends a chain of commands that start each other while the node drains, and a goroutine that has
// outlived its handler and goes on using that context. Both would keep the node from leaving.
//
// A limit from the start of Leave would fail the steps of a long plan, and a limit on the length of a chain
// would not stop that goroutine.
type followUpLimit struct {
	mu        sync.Mutex
	found     map[*runner.Context]bool // the commands that ran when Leave began
	checkedAt time.Time
	end       time.Time // zero while one of those, or a task, still ran at the latest check
}

// noteFoundWork records the commands that run when Leave begins.
func (n *Node) noteFoundWork() {
	found := n.runningCommands()
	l := &n.followUps
	l.mu.Lock()
	defer l.mu.Unlock()
	l.found = found
}

// admitsFollowUps reports whether running work may still start commands on this draining node.
func (n *Node) admitsFollowUps() bool {
	l := &n.followUps
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if l.end.IsZero() && now.Sub(l.checkedAt) >= stuckInterval {
		l.checkedAt = now
		isFound := func(ctx *runner.Context) bool { return l.found[ctx] && !ctx.Builtin.Load() }
		isAwaited := func(t nodeapi.RunningTask) bool { return !t.Abandoned } // Grace limits all tasks
		if !slices.ContainsFunc(n.pool.Running(), isFound) && !slices.ContainsFunc(n.api.RunningTasks(), isAwaited) {
			l.end = now.Add(followUpTimeout)
		}
	}
	return l.end.IsZero() || now.Before(l.end)
}

// refusesCaller reports whether the node drains, and ctx is not that of its running work.
func (n *Node) refusesCaller(ctx context.Context) bool {
	return n.draining.Load() && !n.isRunningWork(ctx)
}

// holdsLeave reports whether ctx is that of running work which Leave does not hand over to the hub.
func (n *Node) holdsLeave(ctx context.Context) bool {
	s := observe.ScopeOf(ctx)
	return s != nil && s.Node == n && !s.DurableRun
}

// runningCommands returns the contexts of the commands and tasks that run now, except abandoned tasks.
func (n *Node) runningCommands() map[*runner.Context]bool {
	running := map[*runner.Context]bool{}
	for _, ctx := range n.pool.Running() {
		running[ctx] = true
	}
	for _, t := range n.api.RunningTasks() {
		running[t.Context] = !t.Abandoned
	}
	return running
}

// awaitRefusal makes Leave wait until done is closed, at most for hubTimeout. A node that leaves too
// refuses a raise within that time, and the raise must then be sent again. No report says that a
// node has accepted a raise, and its run may take days.
func (n *Node) awaitRefusal(done <-chan struct{}) {
	if !n.active.Hold() {
		return
	}

	started := n.goRaise(func() {
		defer n.active.Done()
		select {
		case <-done:
		case <-time.After(hubTimeout):
		case <-n.stop:
		}
	})
	if !started {
		n.active.Done()
	}
}

// goRaise calls f on a goroutine that Leave waits for at its end. f must return when n.stop is
// closed. goRaise reports false if the node has left.
func (n *Node) goRaise(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return false
	}
	n.delayedRaises.Go(f)
	return true
}

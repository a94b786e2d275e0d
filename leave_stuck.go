package distgear

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
)

const (
	// stuckInterval is how often Leave looks for stuck commands while it waits.
	stuckInterval = time.Second

	// besideStuckTimeout is how long Leave waits for the other work once a command is stuck. That work may be
	// waiting for the stuck command, as a plan does for its step.
	besideStuckTimeout = 30 * time.Second
)

var errStuck = fmt.Errorf("an action or a handler still ran %v after its context had ended", stopTimeout)

// awaitWork waits until no work is in flight on this node, and returns nil. Otherwise it returns why it has
// given up: the cause of ctx, or errStuck.
func (n *Node) awaitWork(ctx context.Context) error {
	var watch stuckWatch
	for n.active.Count() > 0 {
		if watch.givesUp(time.Now(), n.pool.Running(), n.runs.Handlers(), n.active.Count()) {
			return errStuck
		}

		interval, cancel := context.WithTimeout(ctx, stuckInterval)
		drained := n.active.Drained(interval)
		cancel()
		if drained {
			break
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		n.durableRuns.ForgetReturned(n.runningCommands)
	}
	return nil
}

// A stuckWatch finds the commands that are stuck: they still run stopTimeout after their context has ended. A
// handler that waits for a plan is not stuck, because a rollback continues when its context has ended.
type stuckWatch struct {
	ended      map[*runner.Context]time.Time // when the watch first saw that the context had ended
	stuckSince time.Time                     // zero while no command is stuck
}

// givesUp reports whether Leave should stop waiting. running are the contexts of the commands, handlers is
// the result of runs.Registry.Handlers, and active counts all work in flight.
func (w *stuckWatch) givesUp(now time.Time, running []*runner.Context, handlers map[*runner.Context]bool, active int) bool {
	ended := map[*runner.Context]time.Time{}
	stuck, actionRuns := 0, false
	for _, ctx := range running {
		inPlan, isHandler := handlers[ctx]
		deadline, limited := ctx.Deadline()
		if ctx.Cancelled() == nil && (!limited || now.Before(deadline)) {
			actionRuns = actionRuns || limited && !isHandler
			continue
		}
		if inPlan {
			continue
		}

		since, seen := w.ended[ctx]
		if !seen {
			since = now
		}
		if ended[ctx] = since; now.Sub(since) >= stopTimeout {
			stuck++
		}
	}
	w.ended = ended

	if stuck == 0 {
		w.stuckSince = time.Time{}
		return false
	}
	if w.stuckSince.IsZero() {
		w.stuckSince = now
	}

	// An action ends or becomes stuck at its Timeout, so it need not be cancelled before that.
	return stuck >= active || !actionRuns && now.Sub(w.stuckSince) >= besideStuckTimeout
}

// CommandContext implements runner.Command.
func (l *localCommand) CommandContext() *runner.Context { return &l.Context }

// CommandContext implements runner.Command.
func (c *directCall[In, Out]) CommandContext() *runner.Context { return &c.Context }

package durable

import (
	"context"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// startPollInterval is how soon Drain checks again on runs that are on their way to their handler.
const startPollInterval = 5 * time.Millisecond

// limitPollInterval is the same for runs that wait for a rate, or for the limits of an action.
const limitPollInterval = 100 * time.Millisecond

// Drain waits until the node serves nothing, for which it calls drained, and until no run of a
// process that is alone sleeps. If ctx ends first, Drain returns the number of sleeping runs and
// false. In a cluster the hub keeps sleeping runs, so Drain does not wait for them.
func (c *Client) Drain(ctx context.Context, drained func(context.Context) bool) (asleep int, ok bool) {
	if !c.node.Ledger.Alone() {
		return 0, drained(ctx)
	}

	for {
		taken := c.leasesTaken.Load()
		ok := drained(ctx)
		c.awaitNotices(ctx)
		asleep, next := c.countAsleep()
		switch {
		case !ok:
			return asleep, false
		case asleep == 0 && c.leasesTaken.Load() == taken: // else a run may have woken and slept again during the count
			return 0, true
		case asleep > 0 && !c.awaitChange(ctx, next):
			return asleep, false
		}
	}
}

// awaitNotices waits until the client has handled what the ledger has reported so far. A run may
// have ended while the notice is still on its way to the future, which would then fail with
// fault.ErrLeft. If ctx ends first, that is no error: no work is unfinished.
func (c *Client) awaitNotices(ctx context.Context) {
	if c.node.Ledger.AwaitOutputs(ctx) {
		c.callbacks.flush(ctx)
	}
}

// countAsleep returns how many runs are not being served but will go on by themselves, and when
// the first of them will. These are runs that have begun and sleep, and runs on their way to their
// handler. Delayed raises and runs that wait for a signal or an approval do not count: they may
// wait for ever.
func (c *Client) countAsleep() (count int, next time.Time) {
	goesOn := func(at time.Time) {
		count++
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}

	for _, state := range []string{"delayed", "ready", "leased"} {
		q := ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, State: state, Limit: pageSize}
		for {
			p := c.node.Ledger.Page(q)
			for i := range p.Tasks {
				t := &p.Tasks[i]
				switch {
				case state == "ready" && strings.Contains(t.Limit, string(taskqueue.LimitRunning)+" of "): // the runs that it waits for count
				case t.Limit != "":
					goesOn(time.Now().Add(limitPollInterval))
				case state == "delayed" && t.Since < taskqueue.MaxTime:
					if v, err := c.Inspect(context.Background(), t.ID); err == nil && v.Epoch > 0 && len(v.Waits) == 0 {
						goesOn(time.UnixMilli(t.Since))
					}
				case state == "ready" && c.hasHandler(t.Kind), state == "leased" && !c.isServing(t.Number):
					goesOn(time.Now().Add(startPollInterval))
				}
			}

			if q.After = p.Next; q.After == "" {
				break
			}
		}
	}
	return count, next
}

// isServing reports whether this node has received the lease of a run and has not released it.
func (c *Client) isServing(number uint64) bool {
	c.mu.Lock()
	r := c.leases[number]
	c.mu.Unlock()
	if r == nil {
		return false
	}

	open, _ := r.status()
	return open
}

// awaitChange waits until a time, or until this node has operated on a run. It returns false if
// ctx ends first.
func (c *Client) awaitChange(ctx context.Context, until time.Time) bool {
	t := time.NewTimer(max(time.Until(until), startPollInterval))
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.operated:
	case <-ctx.Done():
		return false
	}
	return true
}

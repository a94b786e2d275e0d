package runs

import (
	"context"
	"slices"
	"time"
)

// A run may be without an owner when a timer of its race expires. The next owner then finds several branches that can
// end: by a signal that has arrived meanwhile, or by other timers. Go's scheduler must not choose among them, so a timer
// lets its rivals go first.

// A timer looks at its rivals every rivalsInterval. It waits at most rivalsGrace, because a branch may block outside the run.
const (
	rivalsInterval = time.Millisecond
	rivalsGrace    = 500 * time.Millisecond
)

// awaitRivals delays the end of a wait whose time is over, until no rival of its branch can end sooner. It returns the
// error of ctx if that ends meanwhile. It locks the run itself.
func (ds *durableState) awaitRivals(ctx context.Context, w *waiter) error {
	if w.branch == nil {
		return nil
	}

	for waited := time.Duration(0); waited < rivalsGrace; waited += rivalsInterval {
		ds.run.mu.Lock()
		ds.lastActive = time.Now() // a suspension would begin the wait again
		isDecided := ds.stopErr != nil || ds.isFirstToEnd(w) || w.branch.hasLost()
		ds.run.mu.Unlock()
		if isDecided {
			return nil
		}

		select {
		case <-time.After(rivalsInterval):
		case <-w.ready:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		}
	}

	ds.run.host.Log.Warn("a timer of Run.First ends although another branch is busy, which may have ended first: keep slow work in steps",
		"event", ds.run.event, "run", ds.run.id)
	return nil
}

// isFirstToEnd reports whether each rival of the branch of w waits for something that comes after the end of w.
func (ds *durableState) isFirstToEnd(w *waiter) bool {
	for b := w.branch; b != nil; b = b.parent {
		for _, rival := range b.siblings {
			if rival != b && !rival.hadLost && !ds.waitsBeyond(rival, w.end()) {
				return false
			}
		}
	}
	return true
}

// waitsBeyond reports whether all open calls of a branch have begun to wait, and none ends before a time by itself.
func (ds *durableState) waitsBeyond(b *branch, end time.Time) bool {
	endsSooner := func(w *waiter) bool { return b.contains(w.branch) && !w.end().IsZero() && w.end().Before(end) }
	if slices.ContainsFunc(ds.waiters, endsSooner) {
		return false
	}

	waiting := 0
	for _, w := range ds.waiters {
		if b.contains(w.branch) {
			waiting++
		}
	}
	for _, x := range ds.run.plans {
		if d := x.drive; d != nil && !d.settledOnce && b.contains(d.durable.branch) {
			waiting++
		}
	}
	return waiting > 0 && waiting >= b.open
}

package runs

import (
	"container/heap"
	"context"
	"slices"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// assignSleepResult makes sure that the earliest result, if it is that of a sleep, is with the right goroutine. Goroutines
// claim equal sleeps in any order, so it swaps their records if necessary. It reports false while it waits for the right
// goroutine to show itself.
func (p *replay) assignSleepResult() bool {
	b := p.results[0]
	if b.kind != journal.SleptCall || p.concurrent == 0 {
		return true
	}

	// A timer of First belongs to the race that its record names. Otherwise a recorded cancellation belongs to a sleep whose
	// context has ended, and a recorded end to one whose context has not.
	sleep := b.record.Sleep
	cancelled := wasCancelled(sleep.Err)
	fits := func(call *blockedCall) bool {
		if sleep.Rival != "" {
			return call.branch.mayHave(&sleep.Call)
		}
		return isClosed(call.done) == cancelled
	}
	if fits(b) {
		return true
	}

	var twin *blockedCall
	hasTwins := false
	for other := range p.blocked {
		if other == b || other.record == nil || other.record.Key != b.record.Key {
			continue
		}
		if hasTwins = true; fits(other) && (twin == nil || other.record.Begin < twin.record.Begin) {
			twin = other
		}
	}
	if twin == nil {
		return sleep.Rival == "" && (!hasTwins || !cancelled)
	}

	if i := slices.Index(p.results, twin); i >= 0 {
		p.results[i] = b
	}
	p.results[0], b.record, twin.record = twin, twin.record, b.record
	return true
}

// recallTimer takes the earliest result from its call if that is a timer of another race, and reports whether it did.
// It is for a stall, by which the race of the call has shown its names.
func (p *replay) recallTimer() bool {
	b := p.results[0]
	c := b.record
	if b.kind != journal.SleptCall || p.concurrent == 0 || b.branch.mayHave(c) {
		return false
	}

	heap.Pop(&p.results)
	p.ds.past.Unclaim(c)
	p.rescanFrom(c.Begin)
	p.missing++

	// A sleep that has not ended names no race, so the call takes such a record only if its race has none.
	isOwn := func(other *journal.Call) bool { return other.Rival != "" && b.branch.mayHave(other) }
	if b.record, b.accepts = nil, isOwn; p.firstUnclaimed(b) == nil {
		b.accepts = b.branch.mayHave
	}
	p.returning, p.stall.quiet = true, 0
	p.wake(b, recalled)
	return true
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// advanceWhenDone has advance called when ctx ends, for assignSleepResult. It returns the function that prevents that.
func (p *replay) advanceWhenDone(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		p.ds.run.mu.Lock()
		defer p.ds.run.mu.Unlock()
		p.advance()
	})
}

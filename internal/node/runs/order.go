package runs

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The calls of one goroutine replay in their recorded order. Only two things let an unchanged handler leave that order:
//
//   - A loop over a map makes its turns in another order. A turn shows its key in a plan, a raise or the name of a
//     signal. So such a call may overtake a recorded call of the same sort, which begins another turn.
//   - Goroutines that make equal calls may get each other's records. The journal does not say which goroutine has made
//     a call, so nothing is known about their order from then on.
//
// A value or a sleep never overtakes otherwise: only its place tells it from an equal one.

// orderState is the part of a replay that decides which calls may leave the recorded order.
type orderState struct {
	reordered bool            // a result was returned out of its order
	displaced map[string]bool // the keys of signals that were taken out of their order
	claimed   int             // replay.ordered[:claimed] are claimed

	hasEqualCalls bool              // two goroutines have made equal calls
	askers        map[uint64]string // the first goroutine that has made a call, by the hash of its identity
	seed          maphash.Seed
}

// noteAsker notes that the calling goroutine makes a call.
func (p *replay) noteAsker(b *blockedCall) {
	o := &p.order
	if !p.running || p.concurrent == 0 || o.hasEqualCalls {
		return
	}
	if o.askers == nil {
		o.askers, o.seed = map[uint64]string{}, maphash.MakeSeed()
	}

	identities, asker := b.keys, goroutineID()
	if len(identities) == 0 {
		identities = []string{b.identity()}
	}
	for _, identity := range identities {
		call := maphash.String(o.seed, identity)
		if first, known := o.askers[call]; known && first != asker {
			o.hasEqualCalls = true
		}
		o.askers[call] = asker
	}
}

// isShuffled reports whether the recorded order says nothing about the calls of a goroutine any more.
func (p *replay) isShuffled() bool {
	return p.concurrent > 0 && (p.order.hasEqualCalls || p.order.reordered || p.order.displaced != nil)
}

// firstMissing returns the earliest call with a place that the handler has not made, or nil.
func (p *replay) firstMissing() *journal.Call {
	for ; p.order.claimed < len(p.ordered); p.order.claimed++ {
		if c := p.ordered[p.order.claimed]; !c.Claimed && c.IsRequired() {
			return c
		}
	}
	return nil
}

// mayOvertake reports whether a call may get the result in c although the journal has another call next.
func (p *replay) mayOvertake(c *journal.Call) bool {
	isWork := func(c *journal.Call) bool { return c.Kind == journal.PlanCall || c.Kind == journal.RaisedCall }

	first := p.firstMissing()
	switch {
	case first == nil, p.isShuffled(), c.End != 0 && c.End < first.Begin:
		return true
	case c.IsOpenWait() && p.order.reordered: // a loop has moved the cursor past the wait of another goroutine
		return true
	}
	return isWork(c) && isWork(first) || c.Kind == journal.SignalCall && first.Kind == journal.SignalCall
}

// mayReorderAtOnce reports whether the earliest result need not wait for earlier calls: the handler has made its calls
// one at a time, and is known to make them in another order now.
func (p *replay) mayReorderAtOnce() bool {
	return p.order.reordered && p.concurrent == 0 && p.mayOvertake(p.results[0].record)
}

// reorder lets one call go on although the handler has not made the calls before it, and reports whether it did.
func (p *replay) reorder(blocked []*blockedCall) bool {
	if len(p.results) > 0 && p.mayOvertake(p.results[0].record) {
		if p.order.reordered = true; !p.recallTimer() {
			p.release(p.results[0])
		}
		return true
	}

	for _, b := range blocked {
		if b.record != nil {
			continue
		}
		c := p.firstUnclaimed(b)
		if c == nil || !p.mayOvertake(c) {
			continue
		}

		// Only a signal whose name is unique can be the key of a turn.
		if !p.isShuffled() && !(c.IsOpenWait() && p.order.reordered) {
			if p.ds.past.Count(c.Key) > 1 {
				continue
			}
			if p.order.displaced == nil {
				p.order.displaced = map[string]bool{}
			}
			p.order.displaced[c.Key] = !c.IsOpenWait()
		}
		p.match(b, c)
		return true
	}
	return false
}

// checkDisplaced parks the run if the handler waits again for a signal that it has taken out of order. The name did
// not identify that wait after all, so it may have got the value of another.
func (p *replay) checkDisplaced(keys []string) {
	if i := slices.IndexFunc(keys, func(key string) bool { return p.order.displaced[key] }); i >= 0 && !p.ds.Adopt && p.concurrent == 0 {
		_ = p.ds.parkForOtherVersion(fmt.Sprintf(
			"the handler has another shape than the journal of run %s says: it waits for the %s at two places, and the journal has one: %s", p.ds.run.id, keys[i], remedies))
	}
}

// journalOpenWaits adds the records of the waits for signals that the journal does not show yet. They go with an entry
// that is appended anyway, so a wait costs no ledger round.
func (ds *durableState) journalOpenWaits() {
	// A run whose journal is empty begins again with any handler. Nothing checks the calls of a lenient journal.
	if !ds.markedExact && (!ds.resumed || ds.replay.lenient) {
		return
	}

	for _, w := range ds.waiters {
		if w.sleep != nil {
			continue
		}
		if record := ds.past.BeginWait(journaledNames(w.names)); record != nil {
			ds.unit.Add(record)
		}
	}
}

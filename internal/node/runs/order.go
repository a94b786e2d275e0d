package runs

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"sort"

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
//
// Equal plans claim their records in the journal's order. Among goroutines that is a schedule which could have happened,
// as long as each record began after its caller's last result. Once a call has overtaken another, that may not hold: a
// read that follows a write would get the result from before the write. See checkEqualPlans.
//
// In a loop, only the call that shows the key may claim a record before the call that precedes it in the journal. Any
// other is a step that several turns share, and the record is that of another turn. The call with which a pass leaves the
// recorded order shows a key, and the survey remembers its actions. A shared step may have the same actions, so the run
// does nothing new before each record that was claimed out of sequence is known to begin a turn. Among goroutines, the
// journal does not show which call precedes another, so each goroutine's own last call counts. See claimsOutOfTurn.

// orderState is the part of a replay that decides which calls may leave the recorded order.
type orderState struct {
	reordered bool            // a result was returned out of its order
	displaced map[string]bool // the keys of signals that were taken out of their order
	claimed   int             // replay.ordered[:claimed] are claimed

	furthest, before journal.Position    // where the latest claimed call with a place began; the same before the last claim
	isOutOfTurn      bool                // a call has got the record of another turn
	skippedTo        []*journal.Call     // claimed out of sequence, with the actions of a key
	lastCalls        map[string]lastCall // by caller

	hasEqualCalls bool              // two goroutines have made equal calls
	askers        map[uint64]string // the first goroutine that has made a call, by the hash of its identity
	seed          maphash.Seed

	// These are kept once a result of goroutines was returned out of its order.
	lastResults map[string]journal.Position // by goroutine
	staleTakers map[string]string           // by the identity of a plan: the goroutine that took a record from before its last result
}

// lastCall describes the latest plan, raise or wait for a signal of a goroutine.
type lastCall struct {
	begin, end journal.Position // math.MaxInt if it has none in the journal
	hasKey     bool             // this call or an earlier one has shown a key
}

// caller returns the key of the calling goroutine in orderState.lastCalls. Calls that never overlap count as those of one.
func (p *replay) caller() string {
	if p.concurrent == 0 {
		return ""
	}
	return goroutineID()
}

// noteLastCall notes that the calling goroutine has claimed c, or makes a new call if c is nil.
func (p *replay) noteLastCall(c *journal.Call) {
	if p.lenient || !p.running && p.missing == 0 {
		return
	}
	if p.order.lastCalls == nil {
		p.order.lastCalls = map[string]lastCall{}
	}

	caller := p.caller()
	last := p.order.lastCalls[caller]
	last.begin, last.end = math.MaxInt, math.MaxInt
	if c != nil {
		last.begin, last.end, last.hasKey = c.Begin, cmp.Or(c.End, math.MaxInt), last.hasKey || c.IsWork() && p.ds.Survey.ShowsKey(c)
	}
	if c != nil && c.IsLoose() { // its place says nothing
		last.end = 0
	}
	p.order.lastCalls[caller] = last
}

// noteSuccessor tells the survey that a plan or a raise follows the last call of its goroutine. c is its record, or nil.
func (p *replay) noteSuccessor(b *blockedCall, c *journal.Call) {
	if p.running {
		p.ds.Survey.NoteSuccessor(p.order.lastCalls[p.caller()].begin, b.identity(), c)
	}
}

// noteResult notes that the calling goroutine gets a recorded result.
func (p *replay) noteResult(c *journal.Call) {
	if o := &p.order; o.reordered && p.concurrent > 0 {
		if o.lastResults == nil {
			o.lastResults, o.staleTakers = map[string]journal.Position{}, map[string]string{}
		}
		o.lastResults[goroutineID()] = c.End
	}
}

// checkEqualPlans stops the handler if the unnamed plan m may have got the result of an equal plan in another turn of a
// loop, or in another goroutine. x is the record that m has claimed, or nil. checkEqualPlans may unlock the run.
func (p *replay) checkEqualPlans(b *blockedCall, m *journal.CurrentPlan, x *journal.PlanHistory) error {
	if p.lenient || p.ds.onlyEnds() || x != nil && x.IsLoose() {
		return nil
	}
	if x == nil && p.running && p.concurrent == 0 && p.isInOrderUpTo(p.order.furthest) {
		p.ds.Survey.NoteKey(m.Plan.Actions())
	}
	if x == nil {
		p.noteSuccessor(b, nil)
	} else {
		p.noteSuccessor(b, &x.Call)
	}

	if x != nil && p.claimsOutOfTurn(&x.Call) || p.isTakenFromOtherTurn(m, x) || p.isTakenFromOtherGoroutine(b, x) {
		return p.stopForEqualCalls(b)
	}
	return nil
}

// isInOrderUpTo reports whether the handler has made all recorded calls before a position.
func (p *replay) isInOrderUpTo(at journal.Position) bool {
	first := p.firstMissing()
	return first == nil || at < first.Begin
}

// claimsOutOfTurn reports whether a plan or a raise must not use the record that it has just claimed, because that is of
// another turn. Records with equal results may change places as long as the run does nothing new.
func (p *replay) claimsOutOfTurn(c *journal.Call) bool {
	survey := p.ds.Survey
	switch {
	case p.lenient, p.ds.onlyEnds(), c.IsLoose(), !p.isOutOfSequence(c):
		return false
	case p.running && p.concurrent == 0 && p.isInOrderUpTo(p.order.before):
		survey.NoteKey(c.Actions())
		survey.NoteTurn(c.Begin)
		return false
	case survey.ShowsKey(c):
		p.order.skippedTo = append(p.order.skippedTo, c)
		return !p.running && !survey.BeginsTurn(c)
	}
	p.order.isOutOfTurn = true
	return !p.running || p.ds.past.HasOtherResult(c)
}

// isOutOfSequence reports whether the handler has not come to c from the call that has led to it in the journal.
func (p *replay) isOutOfSequence(c *journal.Call) bool {
	survey := p.ds.Survey
	earlier := p.ordered[:sort.Search(len(p.ordered), func(i int) bool { return p.ordered[i].Begin >= c.Begin })]
	skipsLatest := func(counts func(*journal.Call) bool) bool {
		for _, other := range slices.Backward(earlier) {
			if counts(other) {
				return !other.Claimed
			}
		}
		return false
	}

	if p.concurrent == 0 {
		return skipsLatest(func(other *journal.Call) bool { return !other.IsOpenWait() })
	}
	if p.running && !p.order.reordered {
		return false
	}

	last, isKnown := p.order.lastCalls[goroutineID()]
	switch {
	case c.Begin < last.end:
		return true
	case last.hasKey, p.running && (isKnown && !p.ds.run.hasBranches || !p.ds.past.HasOtherResult(c)):
		return false
	}

	// The turn may have shown its key in another goroutine, such as a branch of Run.First.
	return skipsLatest(func(other *journal.Call) bool {
		return other.IsWork() && other.End != 0 && other.End < c.Begin && survey.ShowsKey(other)
	})
}

// noteKeys notes the actions of the blocked calls that have overtaken a recorded call with the same actions. Goroutines
// arrive in any order, so among them only a stall shows that.
func (p *replay) noteKeys(blocked []*blockedCall) {
	for _, b := range blocked {
		actions, at := b.what, journal.Position(math.MaxInt)
		switch {
		case b.kind != journal.PlanCall && b.kind != journal.RaisedCall:
			continue
		case b.record != nil:
			actions, at = b.record.Actions(), b.record.Begin
		case b.plan != nil:
			actions = b.plan.Actions()
		}

		isOvertaken := func(c *journal.Call) bool { return !c.Claimed && c.IsWork() && c.Begin < at && c.Actions() == actions }
		if !p.ds.Survey.IsKey(actions) && slices.ContainsFunc(p.ordered[p.order.claimed:], isOvertaken) {
			p.ds.Survey.NoteKey(actions)
		}
	}
}

// stopForEqualCalls has the handler called again or, if that cannot help, parks the run.
func (p *replay) stopForEqualCalls(b *blockedCall) error {
	ds := p.ds
	if ds.stopErr != nil || ds.isAdoptedFor(equalPlans) || p.surveyAgain([]*blockedCall{b}) {
		return ds.stopErr
	}

	text := fmt.Sprintf("the handler has another shape than the journal of run %s says: %s, such as %s: range over `slices.Sorted(maps.Keys(m))`, "+
		"or give these steps different inputs", ds.run.id, equalPlans, b)
	return ds.parkForOtherVersion(journal.WithDoubt(text, "these steps may get each other's results"))
}

// equalPlans is part of the reason why checkEqualPlans parks a run.
const equalPlans = "it has left the recorded order, and makes equal steps that may have different results"

// isTakenFromOtherTurn reports whether the call after the last result is a plan that equals m, and m gets another result.
func (p *replay) isTakenFromOtherTurn(m *journal.CurrentPlan, x *journal.PlanHistory) bool {
	i := sort.Search(len(p.ordered), func(i int) bool { return p.ordered[i].Begin > p.cursor })
	if i == len(p.ordered) || p.ordered[i].Kind != journal.PlanCall {
		return false
	}

	next := p.ordered[i].Plan
	if x != nil {
		return x.Begin < p.cursor && (p.concurrent == 0 || p.order.reordered) && journal.DifferOnlyInResult(x, next)
	}
	if p.concurrent > 0 || !next.Claimed {
		return false
	}
	f := p.ds.match(next, m, false) // an earlier turn may have taken it
	return f.Same() && !f.UnsentChanged
}

// isTakenFromOtherGoroutine reports whether another goroutine has taken a record of this plan that it cannot have made.
// That shows only now: a goroutine that is alone with a plan may be ranging over a map.
func (p *replay) isTakenFromOtherGoroutine(b *blockedCall, x *journal.PlanHistory) bool {
	o := &p.order
	if o.lastResults == nil {
		return false
	}

	asker, identity := goroutineID(), b.identity()
	if taker, ok := o.staleTakers[identity]; ok && taker != asker {
		return true
	}
	if x != nil && x.Begin < o.lastResults[asker] && p.ds.past.HasOtherResult(&x.Call) {
		o.staleTakers[identity] = asker
	}
	return false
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
	first := p.firstMissing()
	switch {
	case first == nil, p.isShuffled(), c.End != 0 && c.End < first.Begin:
		return true
	case c.IsOpenWait() && p.order.reordered: // a loop has moved the cursor past the wait of another goroutine
		return true
	}
	return c.IsWork() && first.IsWork() || c.Kind == journal.SignalCall && first.Kind == journal.SignalCall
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

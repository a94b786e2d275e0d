package runs

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// replay leads a handler that is called again through its journal. One rule holds for plans, raises, sleeps, signals
// and values (docs/adr/replay.md):
//
//  1. A call claims the record with the same content. A plan or a raise does so at any time. The content of the other
//     calls may repeat, so they claim only the record that is next. A call that is still open has a record too.
//  2. Recorded results return in their recorded order, each after the calls that came before it.
//  3. Any other call blocks until the handler has made all recorded calls. The replay is then over.
//
// So the run does nothing new before the handler is known to fit. A handler that differs leaves all its goroutines
// blocked; stall.go decides what follows.
//
// The journals of earlier releases lack what this rule needs. Their replay is over from the start, and lenient.go
// matches their calls.
//
// Run.mu guards a replay. Its methods are called with it held, and those that block unlock it meanwhile.
type replay struct {
	ds *durableState

	running bool // the rules above apply; false once the replay is over
	lenient bool // the handler may differ from the journal

	ordered []*journal.Call  // the calls that have a place, by Begin
	missing int              // required calls that are not claimed
	cursor  journal.Position // of the result that was returned last
	scanned int              // ordered[:scanned] are claimed, or began before cursor

	results   resultHeap                // claimed calls that wait for the turn of their result
	seekers   map[string][]*blockedCall // calls that wait until a record with their key is next
	blocked   map[*blockedCall]bool     // all calls that wait, also in results and seekers
	returning bool                      // a call was woken to go on, and its goroutine has yet to run
	comparing int                       // goroutines that compare content, with the run unlocked

	concurrent int           // recorded calls that began while an earlier one had no result
	pause      time.Duration // see longestPause
	paused     time.Duration // all pauses so far
	last       lastResult
	pauseTimer *time.Timer

	stall    stallState
	order    orderState
	adoption adoptionState
	digests  map[digestKey]digestIndex // see candidatesFor
}

// lastResult describes the result that was returned last.
type lastResult struct {
	number   int       // how many results were returned
	recorded int64     // its time in the journal, in ns since 1970
	returned time.Time // when this owner returned it
}

// blockedCall is a call of the handler that waits for the replay.
type blockedCall struct {
	kind    journal.CallKind
	keys    []string                 // of a call that seeks its record by its key
	accepts func(*journal.Call) bool // further narrows these records; may be nil
	done    <-chan struct{}          // of the context of a sleep among goroutines
	branch  *branch                  // of that sleep; nil outside First
	plan    *journal.Plan            // of a plan without a record
	what    string                   // the event of a raise, the name of a named plan, or handlerEnd
	input   []byte                   // of a raise without a record

	record     *journal.Call // nil until it has claimed one
	number     int           // orders the calls of one replay
	afterCount int           // lastResult.number when it began to wait
	reviewed   bool          // it has had the verdict review

	verdict verdict
	ready   chan struct{} // closed when verdict is set; nil unless the goroutine waits
}

// verdict says why a blockedCall was woken.
type verdict uint8

const (
	undecided verdict = iota
	matched           // it has claimed its record
	released          // its recorded result has its turn
	over              // the replay is over, or the node has stopped
	recalled          // a sleep: its record belongs to another race, and it has to seek again
	review            // a plan: it may be a recorded one, with a change that is allowed
	differs           // a plan: the run is to be parked for it
)

// A result that raced with another is returned a moment after that one, so that the first goroutine can act on its
// own. The pauses of one replay take at most maxPauses together.
const (
	longestPause  = 10 * time.Millisecond
	shortestPause = time.Millisecond
	maxPauses     = 500 * time.Millisecond
)

// beginReplay prepares the replay of the journal that came with the lease.
func (ds *durableState) beginReplay() {
	p, past := &ds.replay, ds.past
	p.ds, p.lenient = ds, ds.resumed && !past.IsExact()
	ds.position = past.Last
	p.resumeAdoption()
	if !past.WasExact() || len(past.Calls) == 0 {
		return
	}

	recordedEnds(past)
	past.LoosenValuesOfInputs()
	if p.lenient {
		return
	}

	var open journal.Position // the latest end of the calls so far
	for _, c := range past.Calls {
		if c.IsRequired() && !c.Claimed { // an adoption has claimed the calls that it has dropped
			p.missing++
		}
		if c.IsLoose() || !c.IsRequired() {
			continue
		}

		// An open wait has no result that could race with another.
		if p.ordered = append(p.ordered, c); c.IsOpenWait() {
			continue
		}
		if c.Begin < open {
			p.concurrent++
		}
		open = max(open, cmp.Or(c.End, math.MaxInt))
	}

	if p.pause = min(longestPause, maxPauses/time.Duration(p.concurrent+1)); p.pause < shortestPause {
		p.pause = 0
	}
	p.running, p.seekers, p.blocked = true, map[string][]*blockedCall{}, map[*blockedCall]bool{}
}

// claim notes that the handler has made a recorded call again.
func (p *replay) claim(c *journal.Call) {
	if p.running && c.IsRequired() && !c.Claimed {
		p.missing--
	}
	if o := &p.order; !c.IsLoose() && !c.IsOpenWait() {
		o.before, o.furthest = o.furthest, max(o.furthest, c.Begin)
	}
	c.Claimed = true
	p.stall.quiet = 0
	p.noteClaim(c)
	if p.adoption.drops && goroutineID() == p.adoption.handler {
		p.dropSkipped(c)
	}
}

// seek returns the record of a sleep, a wait for a signal or a value, once its result may be returned. It returns nil
// if the call is new, or the node has stopped.
func (p *replay) seek(b *blockedCall) *journal.Call {
	p.noteAsker(b)
	if p.lenient && b.kind != journal.SignalCall {
		p.checkSleepPair(b)
		p.checkPlace(b)
	}

	first := p.firstUnclaimed(b)
	switch {
	case first == nil && !p.running:
	case first != nil && (p.lenient || first.IsLoose()):
		b.record = first
	case !p.running: // the handler has yet to make calls that an earlier pass has seen: see stall.go
		if next := p.nextRecord(); next != nil && b.matches(next) {
			b.record = next
		}
	default:
		for _, key := range b.keys {
			p.seekers[key] = append(p.seekers[key], b)
		}
		switch v := p.block(b); {
		case v == matched:
			p.returning = false
		case p.lenient && p.ds.stopErr == nil:
			return p.seek(b)
		}
	}

	if b.kind == journal.SignalCall {
		p.noteLastCall(b.record)
	}
	if b.record == nil {
		p.checkSleepPair(b)
		p.ds.checkSentinels()
		p.cursor = math.MaxInt
		p.adoption.hasNewWait = p.adoption.hasNewWait || b.kind == journal.SignalCall
		return nil
	}
	p.checkPlaceInGoroutine(b.record)
	p.claim(b.record)
	if p.awaitTurn(b); b.verdict == recalled {
		p.returning, b.verdict = false, undecided
		return p.seek(b)
	}
	return b.record
}

// matches reports whether c can be the record of the call.
func (b *blockedCall) matches(c *journal.Call) bool {
	return c.Kind == b.kind && slices.Contains(b.keys, c.Key) && (b.accepts == nil || b.accepts(c))
}

// firstUnclaimed returns the earliest record that can be that of b, wherever it is, or nil.
func (p *replay) firstUnclaimed(b *blockedCall) (first *journal.Call) {
	for _, key := range b.keys {
		calls := p.ds.past.Unclaimed(key)
		i := slices.IndexFunc(calls, func(c *journal.Call) bool { return !c.Claimed && b.matches(c) })
		if i >= 0 && (first == nil || calls[i].Begin < first.Begin) {
			first = calls[i]
		}
	}
	return first
}

// awaitResult blocks a plan or a raise that has claimed c until it may go on.
func (p *replay) awaitResult(c *journal.Call) {
	if p.noteLastCall(c); p.running {
		p.awaitTurn(&blockedCall{kind: c.Kind, record: c})
	} else {
		p.moveCursor(cmp.Or(c.End, math.MaxInt))
	}
}

// awaitTurn blocks a call that has claimed its record until the recorded result has its turn. Without a result, it
// blocks until the replay is over.
func (p *replay) awaitTurn(b *blockedCall) {
	switch c := b.record; {
	case !p.running:
		p.moveCursor(cmp.Or(c.End, math.MaxInt))
	case c.End != 0 && c.End < c.LooseBefore:
		p.advance()
	default:
		if c.End != 0 {
			heap.Push(&p.results, b)
		}
		if v := p.block(b); v != released {
			if v != recalled {
				p.cursor = math.MaxInt
			}
			return
		}

		p.returning = false
		p.noteResult(b.record)
		p.last = lastResult{number: p.last.number + 1, recorded: b.record.EndedAt, returned: time.Now()}
		p.advance()
	}
}

// awaitOver blocks a call that has no record until the replay is over, or a plan gets another verdict.
func (p *replay) awaitOver(b *blockedCall) verdict {
	if p.running && p.block(b) != over {
		return b.verdict
	}
	p.cursor = math.MaxInt
	p.noteLastCall(nil)
	p.ds.checkSentinels()
	return over
}

// block waits for the verdict on b.
func (p *replay) block(b *blockedCall) verdict {
	ds := p.ds
	if b.number == 0 {
		p.stall.calls++
		b.number, b.afterCount = p.stall.calls, p.last.number
	}
	b.verdict, p.blocked[b] = undecided, true
	if p.advance(); b.verdict != undecided {
		return b.verdict
	}

	// A run must not be suspended before its replay has reached all that it waits for.
	ds.busy++
	ds.updateSuspendTimer()
	p.watchForStall()
	b.ready = make(chan struct{})
	ds.run.mu.Unlock()
	<-b.ready
	ds.run.mu.Lock()
	ds.busy--
	b.ready, ds.lastActive = nil, time.Now()
	ds.updateSuspendTimer()
	return b.verdict
}

// wake gives a blocked call its verdict.
func (p *replay) wake(b *blockedCall, v verdict) {
	delete(p.blocked, b)
	if b.verdict = v; b.ready != nil {
		close(b.ready)
	}
}

// advance takes the next step of the journal, if the handler has made the call that it needs. The goroutine that it
// wakes calls advance again.
func (p *replay) advance() {
	if !p.running || p.returning {
		return
	}

	next := p.nextRecord()
	switch {
	case len(p.results) > 0 && (next == nil || p.results[0].record.End < next.Begin || p.mayReorderAtOnce()):
		p.releaseResult()
	case next != nil:
		if b := p.seekerOf(next); b != nil {
			p.match(b, next)
		}
	case p.missing == 0:
		p.endAfterPause()
	}
}

// nextRecord returns the first unclaimed call that began after the last result, or nil.
func (p *replay) nextRecord() *journal.Call {
	for ; p.scanned < len(p.ordered); p.scanned++ {
		if c := p.ordered[p.scanned]; !c.Claimed && c.Begin > p.cursor && c.IsRequired() {
			return c
		}
	}
	return nil
}

// moveCursor notes that the result at a position was returned. The cursor moves back if the handler ranges over a map.
func (p *replay) moveCursor(to journal.Position) {
	if to < p.cursor {
		p.rescanFrom(to)
	}
	p.cursor = to
}

// rescanFrom makes nextRecord look again at the calls from a position on.
func (p *replay) rescanFrom(at journal.Position) {
	i, _ := slices.BinarySearchFunc(p.ordered, at, func(c *journal.Call, at journal.Position) int { return cmp.Compare(c.Begin, at) })
	p.scanned = min(p.scanned, i)
}

// seekerOf returns the call that has waited longest for a record like c, or nil.
func (p *replay) seekerOf(c *journal.Call) *blockedCall {
	seeks := func(b *blockedCall) bool { return b.record == nil && p.blocked[b] }
	seekers := p.seekers[c.Key]
	for len(seekers) > 0 && !seeks(seekers[0]) {
		seekers = seekers[1:]
		p.seekers[c.Key] = seekers
	}

	if i := slices.IndexFunc(seekers, func(b *blockedCall) bool { return seeks(b) && b.matches(c) }); i >= 0 {
		return seekers[i]
	}
	return nil
}

// match gives a seeker its record.
func (p *replay) match(b *blockedCall, c *journal.Call) {
	p.claim(c)
	b.record, p.returning = c, true
	p.wake(b, matched)
}

// releaseResult lets the earliest result of the claimed calls return.
func (p *replay) releaseResult() {
	if !p.assignSleepResult() {
		return
	}

	b := p.results[0]
	gap := time.Duration(b.record.EndedAt - p.last.recorded)
	if (b.afterCount < p.last.number || b.record.Begin < p.cursor && p.concurrent > 0) && p.pauseFor(gap) {
		return
	}
	p.release(b)
}

// release lets b return, which has the earliest result.
func (p *replay) release(b *blockedCall) {
	heap.Pop(&p.results)
	p.moveCursor(b.record.End)
	p.returning, p.stall.quiet = true, 0
	p.wake(b, released)
}

// endAfterPause ends the replay. A call that is blocked by then may return immediately, and so race with the last result.
func (p *replay) endAfterPause() {
	for b := range p.blocked {
		if b.afterCount < p.last.number && p.pauseFor(p.pause) {
			return
		}
	}
	p.end()
}

// pauseFor reports whether the next result has to wait, because the last one was returned less than gap ago. It then
// arranges for advance to be called again.
func (p *replay) pauseFor(gap time.Duration) bool {
	rest := min(gap, p.pause) - time.Since(p.last.returned)
	if rest <= 0 || p.pauseTimer == nil && p.paused+rest > maxPauses {
		return false
	}

	if p.pauseTimer == nil {
		p.paused += rest
		p.pauseTimer = time.AfterFunc(rest, func() {
			p.ds.run.mu.Lock()
			defer p.ds.run.mu.Unlock()
			p.pauseTimer, p.stall.quiet = nil, 0
			p.advance()
		})
	}
	return true
}

// end ends the replay, and wakes all blocked calls.
func (p *replay) end() {
	if p.running && p.ds.stopErr == nil && !p.ds.unit.Empty() { // see holdsRecordsBack
		p.ds.flushSoon()
	}

	p.running, p.returning, p.results, p.seekers = false, false, nil, nil
	for b := range p.blocked {
		p.wake(b, over)
	}

	for _, t := range [...]*time.Timer{p.pauseTimer, p.stall.timer} {
		if t != nil {
			t.Stop()
		}
	}
}

// resultHeap orders blocked calls by the position of their results.
type resultHeap []*blockedCall

func (h resultHeap) Len() int           { return len(h) }
func (h resultHeap) Less(i, j int) bool { return h[i].record.End < h[j].record.End }
func (h resultHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *resultHeap) Push(b any)        { *h = append(*h, b.(*blockedCall)) }

func (h *resultHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

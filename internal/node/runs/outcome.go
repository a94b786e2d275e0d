package runs

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// OutcomeRetention is how long an outcome is kept.
	OutcomeRetention = time.Hour
	// MaxOutcomeBytes is about how many bytes of outcomes are kept.
	MaxOutcomeBytes = 32 << 20
	// maxOutcomeRuns is the number of runs whose epochs are kept.
	maxOutcomeRuns = 100_000
	// outcomeClockSkew is how far the clocks of an owner and this node may differ.
	outcomeClockSkew = time.Minute
	// outcomeOverhead is the estimated size of an outcome without its texts, in bytes.
	outcomeOverhead = 256
)

// OutcomeTable remembers the commands that a node has served for durable runs: which are running,
// their outcomes, and each run's highest epoch. A new owner of a run asks here before it sends
// anything again. The zero value is an empty table; it is safe for concurrent use.
//
// The table guarantees:
//
//   - A command with Owner.Attach runs nothing. It waits for the attempt that it names and gets
//     that attempt's report. If the attempt has not arrived, the answer is never ran, and no
//     earlier owner can send it any more.
//   - A command with a lower epoch than the run's highest is refused.
//   - Two attempts with the same key never run at the same time.
//
// Outcomes are kept until Forget. Beyond OutcomeRetention and MaxOutcomeBytes they move to the ledger: see
// deposit.go. If the table lacks an attempt that is old enough to have been evicted, it answers that the
// outcome is unknown, and the owner asks the ledger. A running attempt is never evicted.
type OutcomeTable struct {
	depositor Depositor

	mu          sync.Mutex
	runs        map[string]*runOutcomes
	done        []*outcomeEntry // in the order in which they ended, from doneHead on
	doneHead    int
	bytes       int
	evictedUpTo time.Time      // no attempt that arrived later was evicted without being deposited
	queue       []*runOutcomes // all runs in the order in which sweep checks them, from queueHead on
	queueHead   int

	depositedUpTo time.Time       // no attempt that arrived later was deposited
	evicting      []*outcomeEntry // they wait for depositEvicted
	depositing    bool            // depositEvicted runs
	leaving       bool            // see BeginLeave
	closed        bool
}

// runOutcomes is the table's state of one run.
type runOutcomes struct {
	id      string
	epoch   uint64
	ended   bool
	asked   bool // a new owner has asked for an outcome, so a command of the earlier one may still come
	seen    time.Time
	queued  time.Time
	entries outcomeEntries
}

// outcomeEntry is the latest attempt with one key.
type outcomeEntry struct {
	run     *runOutcomes
	key     string
	number  uint32
	late    bool // it arrived after BeginLeave
	arrived time.Time
	ended   time.Time
	took    time.Duration   // from its arrival to its report
	ctx     *runner.Context // nil once the attempt has ended and rep is set
	done    chan struct{}   // closed when the attempt ends; nil until a caller waits
	rep     wire.Report
	size    int
}

// ErrStale is the error with which a command of an earlier owner is refused.
var ErrStale = errors.New("distgear: the run has another owner")

// ServeOnce serves a command of a durable run: it calls do, at most once for each attempt, or
// answers from the table. now is the hub's time. ServeOnce clears c.Owner.
func (t *OutcomeTable) ServeOnce(ctx *runner.Context, c *wire.Command, now time.Time, do func() wire.Report) wire.Report {
	o := c.Owner
	c.Owner = wire.Owner{}
	e, attemptCtx, rep := t.admit(ctx, c, &o, now)
	if e == nil {
		return rep
	}

	if attemptCtx == ctx {
		returned, began := false, time.Now()
		defer func() {
			if !returned { // the handler ended this goroutine
				gone := fault.Report(fault.Recovered(recover(), debug.Stack()))
				gone = wire.WithProgress(gone, wire.Progress{Value: ctx.Progress.Finish().Value})
				e.took = time.Since(began)
				t.storeOutcome(e, &gone, now)
			}
		}()
		rep = do()
		returned = true
		ctx.Progress.Finish()      // also of a refused command, which a new owner may be about to redirect
		e.took = time.Since(began) // others read it only after the attempt has ended
		t.storeOutcome(e, &rep, now)
		return rep
	}

	// Another goroutine runs the attempt. Its progress is for the new owner from now on.
	attemptCtx.Progress.Redirect(ctx.Progress.Source)
	select {
	case <-e.done:
	case <-ctx.Done(): // pass the cancellation on, and still wait for the outcome
		attemptCtx.Cancel(context.Canceled)
		<-e.done
	}

	t.mu.Lock()
	rep = e.rep
	t.mu.Unlock()
	if rep.Outcome == wire.NeverRan {
		rep = fault.NeverRan(fmt.Errorf("%w: %s", fault.ErrNoNode, rep.Error.Message), fault.Refused)
	}
	return rep
}

// admit decides how to serve a command. It returns the attempt's entry and the context that the
// attempt runs with, which is ctx if the caller is to run it. If the entry is nil, the report is
// the answer.
func (t *OutcomeTable) admit(ctx *runner.Context, c *wire.Command, o *wire.Owner, now time.Time) (*outcomeEntry, *runner.Context, wire.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.sweep(now)
	r := t.touchRun(c.Key[:o.Run], now)
	if o.Epoch < r.epoch || o.Epoch == r.epoch && r.ended {
		return nil, nil, fault.NeverRan(fmt.Errorf("%w, of epoch %d: this command is of %d", ErrStale, r.epoch, o.Epoch), fault.Permanent)
	}
	if o.Epoch>>runlog.EpochBits != r.epoch>>runlog.EpochBits { // the ledger has forgotten the run that had this ID
		r.entries = outcomeEntries{}
	}
	if o.Epoch > r.epoch { // an ended run may be leased again, to be undone
		r.epoch, r.ended = o.Epoch, false
	}

	r.asked = r.asked || o.Attach
	e := r.entries.find(c.Key)
	switch {
	case e != nil && e.number == o.Number && !e.running():
		return nil, nil, e.rep
	case e != nil && e.number == o.Number:
		e.ensureDone()
		return e, e.ctx, wire.Report{}
	case e != nil && e.number > o.Number:
		return nil, nil, wire.Report{Over: true} // a later attempt has replaced it
	case o.Attach && mayHaveArrivedBy(c, t.evictedUpTo):
		return nil, nil, wire.Report{Over: true}
	case o.Attach && mayHaveArrivedBy(c, t.depositedUpTo):
		return nil, nil, fault.WithFlags(wire.Report{Over: true}, fault.Deposited)
	case o.Attach:
		return nil, nil, fault.NeverRan(fmt.Errorf("%w: attempt %d of %s has not come here", fault.ErrNoNode, o.Number, c.Key), fault.Refused)
	case t.closed:
		return nil, nil, fault.NeverRan(fault.ErrLeft, fault.Refused)
	case e != nil && e.running():
		return nil, nil, fault.NeverRan(fmt.Errorf("%w: an attempt of %s is running", fault.ErrNoNode, c.Key), fault.Refused)
	}

	e = &outcomeEntry{run: r, key: c.Key, number: o.Number, late: t.leaving, arrived: now, ctx: ctx}
	r.entries.put(e)
	return e, ctx, wire.Report{}
}

// mayHaveArrivedBy reports whether the attempt that a command attaches to may have arrived by a time.
func mayHaveArrivedBy(c *wire.Command, at time.Time) bool {
	return !at.IsZero() && time.UnixMilli(c.Start).Before(at.Add(outcomeClockSkew))
}

func (e *outcomeEntry) running() bool { return e.ctx != nil }

// ensureDone returns the channel that is closed when a running attempt ends.
func (e *outcomeEntry) ensureDone() <-chan struct{} {
	if e.done == nil {
		e.done = make(chan struct{})
	}
	return e.done
}

// touchRun returns the state of a run, creating it if necessary, and marks it as seen.
func (t *OutcomeTable) touchRun(id string, now time.Time) *runOutcomes {
	if t.runs == nil {
		t.runs = map[string]*runOutcomes{}
	}
	r := t.runs[id]
	if r == nil {
		r = &runOutcomes{id: id}
		t.runs[r.id] = r
		t.enqueue(r, now)
	} else if r.ended && now.Sub(r.seen) >= OutcomeRetention { // sweep has not come to it; its ID may be another run's now
		r.epoch, r.ended = 0, false
	}
	r.seen = now
	return r
}

// storeOutcome records the report of an attempt. An attempt that never ran is not kept: it may be
// sent here again.
func (t *OutcomeTable) storeOutcome(e *outcomeEntry, rep *wire.Report, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.wasCutByLeave(e, rep) {
		*rep = fault.WithFlags(*rep, fault.Left)
	}

	e.rep, e.ended, e.ctx = *rep, now, nil
	if e.done != nil {
		close(e.done)
	}
	if rep.Outcome == wire.NeverRan || e.run.ended {
		t.dropEntry(e)
		return
	}

	// Only a process that is alone has results above MaxPayload here. Its run shares their memory, so to evict them
	// would free nothing, and would copy them into the ledger.
	e.size = outcomeOverhead + len(e.key)
	if len(rep.Payload) <= wire.MaxPayload {
		e.size += len(rep.Payload)
	}
	if rep.Error != nil {
		e.size += len(rep.Error.Message) + len(rep.Error.Stack)
		for _, s := range rep.Error.Chain {
			e.size += len(s)
		}
	}
	t.bytes += e.size
	t.done = append(t.done, e)
	t.sweep(now)
}

// wasCutByLeave reports whether an attempt has failed only because the node leaves: the node has cancelled the
// attempt, or has refused or cancelled something that the attempt needed, such as a task.
func (t *OutcomeTable) wasCutByLeave(e *outcomeEntry, rep *wire.Report) bool {
	if t.closed && hasFlag(rep, fault.Cancelled) {
		return true
	}

	// A late attempt is of a run that the node has kept. It would be repeated here at once, and for ever.
	if !t.leaving || e.late || rep.Error == nil {
		return false
	}
	trace := fault.TraceOf(rep.Error)
	return trace.Is(fault.ErrLeft) || trace.Is(fault.ErrCancelled)
}

// dropEntry removes an entry that is not running.
func (t *OutcomeTable) dropEntry(e *outcomeEntry) {
	e.run.entries.drop(e)
}

// sweep evicts the outcomes, and then the runs, that are too old or exceed the limits.
func (t *OutcomeTable) sweep(now time.Time) {
	for t.doneHead < len(t.done) {
		e := t.done[t.doneHead]
		if t.bytes <= bounds.Of(MaxOutcomeBytes, 1<<10) && now.Sub(e.ended) < OutcomeRetention {
			break
		}
		if e.isNeeded() {
			t.evict(e)
		}
		t.bytes -= e.size
		t.done[t.doneHead] = nil
		t.doneHead++
	}
	if t.doneHead > 1024 && t.doneHead > len(t.done)/2 {
		t.done = append([]*outcomeEntry(nil), t.done[t.doneHead:]...)
		t.doneHead = 0
	}

	for range runsPerSweep {
		many := len(t.runs) > bounds.Of(maxOutcomeRuns, 8)
		if t.queueHead == len(t.queue) || !many && now.Sub(t.queue[t.queueHead].queued) < OutcomeRetention {
			return
		}
		r := t.queue[t.queueHead]
		t.queue[t.queueHead] = nil
		t.queueHead++
		if r.entries.empty() && (many && !r.asked || now.Sub(r.seen) >= OutcomeRetention) {
			delete(t.runs, r.id)
			continue
		}
		t.enqueue(r, now)
	}
}

// runsPerSweep is how many runs one sweep checks. A command adds at most one run, so old runs go
// faster than new ones come.
const runsPerSweep = 4

func (t *OutcomeTable) enqueue(r *runOutcomes, now time.Time) {
	if t.queueHead > 1024 && t.queueHead > len(t.queue)/2 {
		n := copy(t.queue, t.queue[t.queueHead:])
		clear(t.queue[n:])
		t.queue, t.queueHead = t.queue[:n], 0
	}
	r.queued = now
	t.queue = append(t.queue, r)
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Forget drops the outcomes of a run that has ended or is suspended. From then on the commands of its
// owners so far are refused: an earlier one may still send some.
func (t *OutcomeTable) Forget(id string, epoch uint64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.touchRun(id, now)
	if epoch < r.epoch {
		return
	}

	r.epoch, r.ended = epoch, true
	for e := range r.entries.all {
		if !e.running() {
			t.dropEntry(e)
			e.rep = wire.Report{} // free the payload now; the entry stays in done until it is swept
		}
	}
}

// Reset forgets all epochs, and the outcomes of attempts that have ended. It is for a ledger that was
// restored or has begun anew: that one gives the same IDs and epochs to other runs and owners.
func (t *OutcomeTable) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, r := range t.runs {
		r.epoch, r.ended = 0, false
		for e := range r.entries.all {
			if !e.running() {
				t.dropEntry(e)
			}
		}
	}
}

// outcomeEntries holds the attempts of one run by the keys of their commands. Most runs have only
// one on a node, which needs no map.
type outcomeEntries struct {
	first *outcomeEntry
	more  map[string]*outcomeEntry
}

func (x *outcomeEntries) find(key string) *outcomeEntry {
	if x.first != nil && x.first.key == key {
		return x.first
	}
	return x.more[key]
}

// put adds an entry, replacing any with the same key.
func (x *outcomeEntries) put(e *outcomeEntry) {
	switch {
	case x.first != nil && x.first.key == e.key, x.first == nil && x.more[e.key] == nil:
		x.first = e
	case x.more == nil:
		x.more = map[string]*outcomeEntry{e.key: e}
	default:
		x.more[e.key] = e
	}
}

// drop removes an entry, unless another has taken its place.
func (x *outcomeEntries) drop(e *outcomeEntry) {
	if x.first == e {
		x.first = nil
	} else if x.more[e.key] == e {
		delete(x.more, e.key)
	}
}

func (x *outcomeEntries) empty() bool { return x.first == nil && len(x.more) == 0 }

// all yields the entries. The caller may drop the entry that it is given.
func (x *outcomeEntries) all(yield func(*outcomeEntry) bool) {
	if x.first != nil && !yield(x.first) {
		return
	}
	for _, e := range x.more {
		if !yield(e) {
			return
		}
	}
}

package runs

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// An outcome in an OutcomeTable may be the only record that a command has run: the run's owner may have gone
// before it could journal the report. So the table drops no outcome of a run that may go on. It deposits the
// outcome in the ledger, where the next owner claims it.

// A Depositor is the ledger as an OutcomeTable needs it.
type Depositor interface {
	// Deposit stores outcomes until their runs end. With complete it also records that this node leaves, and
	// has no other outcome.
	Deposit(ctx context.Context, outcomes []durable.CommandOutcome, complete bool) error

	// Background calls f on another goroutine, with a context that ends when the node has left.
	Background(f func(ctx context.Context))
}

// SetDepositor is called before the table is used. A table without a Depositor forgets what it evicts.
func (t *OutcomeTable) SetDepositor(d Depositor) { t.depositor = d }

// evict has an outcome deposited and then dropped. It is called with mu held.
func (t *OutcomeTable) evict(e *outcomeEntry) {
	if t.depositor == nil {
		t.finishEviction(e, false)
		return
	}

	t.evicting = append(t.evicting, e)
	if !t.depositing {
		t.depositing = true
		t.depositor.Background(t.depositEvicted)
	}
}

// depositEvicted deposits the outcomes that evict has queued, until there are none.
func (t *OutcomeTable) depositEvicted(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for len(t.evicting) > 0 {
		entries := t.evicting
		t.evicting = nil
		var outcomes []durable.CommandOutcome
		for _, e := range entries {
			if e.isNeeded() {
				outcomes = append(outcomes, e.outcome())
			}
		}

		t.mu.Unlock()
		err := t.depositor.Deposit(ctx, outcomes, false)
		t.mu.Lock()

		for _, e := range entries {
			t.finishEviction(e, err == nil)
		}
	}
	t.depositing = false
}

func (t *OutcomeTable) finishEviction(e *outcomeEntry, deposited bool) {
	switch {
	case !e.isNeeded():
		return
	case deposited:
		t.depositedUpTo = laterOf(t.depositedUpTo, e.arrived)
	default:
		t.evictedUpTo = laterOf(t.evictedUpTo, e.arrived)
	}
	t.dropEntry(e)
}

// isNeeded reports whether an owner may still ask for the entry.
func (e *outcomeEntry) isNeeded() bool { return e.run.entries.find(e.key) == e && !e.run.ended }

func (e *outcomeEntry) outcome() durable.CommandOutcome {
	o := durable.CommandOutcome{Run: e.run.id, Key: e.key, Number: e.number, Report: e.rep}
	if e.running() {
		o.Report = fault.WithFlags(wire.Report{Over: true}, fault.Left)
		o.Report = wire.WithProgress(o.Report, wire.Progress{Value: e.ctx.Progress.Latest().Value})
	} else {
		o.Ended = e.arrived.Add(e.took)
	}
	return o
}

// stopPatience is how long Close waits for the commands that it has cancelled. One that ends in time has a
// known outcome.
const stopPatience = 250 * time.Millisecond

// Used reports whether the node has served a command of a durable run.
func (t *OutcomeTable) Used() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.runs != nil
}

// BeginLeave is called when a node of a cluster begins to leave. A command that runs now and then fails for that
// reason gets the flag fault.Left.
func (t *OutcomeTable) BeginLeave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaving = true
}

// Close is called when the node leaves, and waits for nothing more. It refuses further commands, cancels
// those that run, and deposits all outcomes. So an owner that comes later learns what has run here, and that
// everything else has not.
func (t *OutcomeTable) Close(ctx context.Context) error {
	patience, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	for _, done := range t.CancelRunning() {
		select {
		case <-done:
		case <-patience.Done():
		}
	}

	t.mu.Lock()
	var outcomes []durable.CommandOutcome
	for _, r := range t.runs {
		for e := range r.entries.all {
			if e.isNeeded() {
				outcomes = append(outcomes, e.outcome())
			}
		}
	}
	complete := t.evictedUpTo.IsZero()
	t.mu.Unlock()

	return t.depositor.Deposit(ctx, outcomes, complete)
}

// CancelRunning closes the table and cancels its commands. It returns channels that are closed at their ends.
func (t *OutcomeTable) CancelRunning() (ends []<-chan struct{}) {
	var cancels []func(error)

	t.mu.Lock()
	t.closed = true
	for _, r := range t.runs {
		for e := range r.entries.all {
			if e.running() {
				ends, cancels = append(ends, e.ensureDone()), append(cancels, e.ctx.Cancel)
			}
		}
	}
	t.mu.Unlock()

	for _, cancel := range cancels {
		cancel(context.Canceled)
	}
	return ends
}

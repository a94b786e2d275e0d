package runs

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// Invocation is the command that begins a run.
type Invocation struct {
	Event         string
	Key           string
	LimitKey      string // see Run.Key
	Attempt       int
	Nested        bool // the run is a step of a plan: Key names the parent
	Input         []byte
	Compare       InputComparer   // nil: inputs are the same if their bytes are
	InputBorrowed bool            // Input points into a received message
	Ctx           *runner.Context // of the handler
	Version       int             // of the handler
	Lease         *journal.Lease  // if set, the run is durable, its ID is Key, and this node owns it
}

// Begin initializes r as the run of an invocation. An error means that the run is durable, cannot
// be resumed from its journal, and was parked.
func (r *Run) Begin(h *Host, id record.RunID, inv *Invocation) error {
	r.id, r.host, r.event, r.ctx, r.nested, r.input = id, h, inv.Event, inv.Ctx, inv.Nested, inv.Input
	r.inputBorrowed, r.handlerVersion, r.key = inv.InputBorrowed, inv.Version, inv.LimitKey
	r.started, r.version = time.Now().UnixNano(), 1
	if inv.Lease == nil {
		return nil
	}
	return r.acceptLease(inv.Lease)
}

// SameInvocation reports whether inv has the event, the key and the input that the run began with.
func (r *Run) SameInvocation(inv *Invocation) bool {
	return r.event == inv.Event && (r.key == inv.LimitKey || r.nested) &&
		(bytes.Equal(r.input, inv.Input) || inv.Compare != nil && inv.Compare.Same(r.input, inv.Input))
}

// Host returns the node that handles the run.
func (r *Run) Host() *Host { return r.host }

// Nested reports whether the run is a step of another run's plan.
func (r *Run) Nested() bool { return r.nested }

// EndResult describes the end of a run to the Registry.
type EndResult struct {
	Err       error
	Outcome   wire.Outcome
	Size      int  // about how many bytes the run retains
	Elsewhere bool // the run has not ended: Err is fault.ErrSuspended
	Recorded  bool // the ledger has the record; the node need not keep it
}

// End ends the run with its handler's result. For a durable run it waits until the end is stored.
func (r *Run) End(out []byte, err error) EndResult {
	r.mu.Lock()
	if err != nil && len(r.plans) > 0 && fault.Report(err).Outcome == wire.NeverRan {
		err = fault.Ran(err) // otherwise a parent would not undo the run's other steps
	}
	if err != nil && r.leavesNoEffects() {
		err = fault.Clean(err) // S16: the run has left no effects
	}
	e := &runEnd{at: time.Now().UnixNano(), out: out, err: err, outcome: wire.OK}
	if err != nil {
		e.outcome = fault.Report(err).Outcome
	}

	if r.durable == nil {
		r.describeEffects(e)
		err = e.err
	} else {
		r.mu.Unlock()
		if err := r.endDurable(e); err != nil {
			return EndResult{Err: err, Elsewhere: true}
		}
		r.mu.Lock()
	}

	r.end = e
	r.cancelled = r.cancelled || err != nil && r.ctx != nil && errors.Is(r.ctx.Cancelled(), context.Canceled)
	if r.inputBorrowed {
		r.input = bytes.Clone(r.input) // do not retain the message
	}
	r.ctx = nil
	r.countEnd()
	r.markChanged()
	size, recorded := r.size(), r.durable != nil && e.outcome == wire.OK
	r.mu.Unlock()

	if !r.nested {
		r.ReleaseNested()
		r.recycleDrives()
	}
	return EndResult{Err: err, Outcome: e.outcome, Size: size, Recorded: recorded}
}

// discardReport is a receiver that ignores its report.
type discardReport struct{}

// Report implements transport.Receiver.
func (discardReport) Report(wire.Report) {}

// ReleaseNested notifies the nodes of the run's nested runs that these can no longer be undone. A
// node that misses the message finds out by itself: see auditNested.
func (r *Run) ReleaseNested() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.plans {
		for i, s := range x.plan.Steps {
			if !s.Event || x.drive == nil || x.drive.isChild(s) {
				continue
			}
			if at := x.drive.steps[i].at; at.Life != 0 {
				c := wire.Command{Kind: kindRelease, Key: s.Key}
				_, _ = x.drive.host.SendCommand(at, &c, time.Time{}, time.Second, discardReport{})
			}
		}
	}
}

// Abandon gives the run up because this node is leaving: a durable run is handed over, any other is
// cancelled. Once Host.Stop is closed, Abandon also ends every Do.
func (r *Run) Abandon() {
	if r.durable != nil {
		r.durable.handOverWhenUnlocked()
	} else {
		r.Cancel()
	}
	r.wakeAll()
}

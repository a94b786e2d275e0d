package runs

import (
	"errors"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// A step that is a durable event is a child: a run of its own in the ledger, whose ID is the step's key. Its
// command goes to no node. The parent's node raises the child, or undoes it, and watches for its end. Doing
// that again finds the same run, so a new owner of the parent needs no node's memory.

// isChild reports whether a step is a child.
func (d *drive) isChild(s *Step) bool { return s.Durable && d.host.StartChild != nil }

// startChild is sendAttempt for a child.
func (d *drive) startChild(a *attempt) SentCommand {
	if d.durable == nil {
		sent, _ := d.host.StartChild(&d.cmd, a)
		return sent
	}

	// The timeout counts from when the attempt was made, by whichever owner.
	state := &d.durable.attempts[a.index]
	if timeout := d.plan.Steps[a.step].Timeout; timeout != 0 && !a.madeHere {
		d.cmd.Run = durations.RunLimit(max(state.shown.Sent.Add(timeout).Sub(d.clusterNow()), time.Millisecond))
	}

	sent, detach := d.host.StartChild(&d.cmd, a)
	state.detach = detach
	if !a.madeHere && !a.undo && d.machine.Cancelled() && d.machine.State(int(a.step)) == plan.Running {
		d.host.CancelCommand(a.at, sent)
	}
	return sent
}

// recallChild asks the ledger for the outcome of a child, if the node that has waited for it could not open that
// outcome. A plain child is sealed when a node with a key takes it. The ledger then requires that key of the parent's
// owner, but not of the node in between. recallChild reports whether the attempt gets another report.
func (d *drive) recallChild(a *attempt, r *wire.Report) bool {
	s := d.plan.Steps[a.step]
	if !s.Durable || d.isChild(s) || d.host.StartChild == nil || d.durable.replaying || a.report == reportFinal {
		return false
	}
	state := &d.durable.attempts[a.index] // trimAttempts may have dropped an attempt whose report is final
	if state.recalled || !isUnopened(r) {
		return false
	}

	state.recalled, a.attached = true, false
	d.deferOp(opSend, a)
	return true
}

// isUnopened reports whether a report has a sealed outcome, which an older node passes on as it is, or the error of a
// newer node that lacks the key.
func isUnopened(r *wire.Report) bool {
	if r.Error == nil {
		return sealed.Is(r.Payload)
	}
	return slices.ContainsFunc(r.Error.Chain, sealed.Is[string]) || !hasFlag(r, fault.Refused) && errors.Is(fault.FromWire(r.Error), fault.ErrSealed)
}

// Awaits implements ChildReceiver.
func (a *attempt) Awaits(child uint64) {
	a.run.mu.Lock()
	defer a.run.mu.Unlock()

	if d := a.run.plans[a.plan].drive; d != nil && d.durable != nil {
		d.durable.attempts[a.index].child = child
		d.noteWait()
		a.run.durable.updateSuspendTimer()
	}
}

// IsResumed implements ChildReceiver.
func (a *attempt) IsResumed() bool { return a.run.durable != nil && !a.madeHere }

// detachChildren stops watching the children, because this node no longer owns their parent. They go on.
func (d *drive) detachChildren() {
	for i := range d.durable.attempts {
		if a := &d.durable.attempts[i]; a.detach != nil && a.report != reportFinal {
			a.detach()
		}
	}
}

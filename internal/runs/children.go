package runs

import (
	"time"

	"github.com/distgear/distgear/internal/durations"
	"github.com/distgear/distgear/internal/runs/plan"
)

// A step that is a durable event is a child: a run of its own in the ledger, whose ID is the step's key. Its
// command goes to no node. The parent's node raises the child, or undoes it, and watches for its end. Doing
// that again finds the same run, so a new owner of the parent needs no node's memory.

// isChild reports whether a step is a child. An owner of an earlier release would ask a node about the step,
// so while there may be one, the step is a command to a node as it was then.
func (d *drive) isChild(s *Step) bool {
	return s.Durable && d.host.StartChild != nil && (d.run.durable == nil || !d.run.durable.HasOlderPeers)
}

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

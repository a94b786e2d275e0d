package runs

import (
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// Resolve applies an operator's decision to a stuck undo, or to a step that is stuck after the pivot.
func (r *Run) Resolve(step string, how plan.Resolution, reason string) error {
	r.mu.Lock()
	d, at := r.findStuck(step)
	r.mu.Unlock()
	if d == nil {
		return fault.Clean(fmt.Errorf("%w: no undo of a step %q of run %s is stuck", fault.ErrInvalid, step, r.id))
	}

	if !d.enter() {
		return fault.ErrLeft
	}
	defer d.exit()
	if d.durable != nil {
		d.addRecord(journal.Record{Kind: journal.Decided, Step: uint32(at), How: uint8(how), Text: reason})
	}
	return d.applyResolution(at, how)
}

// findStuck returns the drive and the index of the last stuck step of that name. The drive is nil
// if there is none.
func (r *Run) findStuck(step string) (d *drive, at int) {
	for _, x := range r.plans {
		for i, s := range x.plan.Steps {
			if x.drive != nil && s.Name == step && (x.drive.machine.State(i) == plan.Stuck || x.drive.steps[i].stuck) {
				d, at = x.drive, i
			}
		}
	}
	return d, at
}

// applyResolution applies an operator's decision to step i.
func (d *drive) applyResolution(i int, how plan.Resolution) (err error) {
	if d.steps[i].stuck {
		return d.resolveAfterPivot(i, how)
	}

	if d.effects, err = d.machine.Resolve(i, how, d.effects); err == nil && how != plan.RetryUndo {
		d.steps[i].stopWaiting()
	}
	return err
}

// applyResolutionSignals applies the decisions that arrived as signals, while the run had no owner.
// A decision about a step that is not stuck is kept until the step is, or the run ends.
func (ds *durableState) applyResolutionSignals(now time.Time) {
	for i := 0; i < len(ds.Signals); i++ {
		s := ds.Signals[i]
		x, ok := s.Decision()
		if !ok {
			continue
		}
		d, at := ds.run.findStuck(x.Step)
		if d == nil || d.replaying() {
			continue
		}

		ds.Signals = slices.Delete(ds.Signals, i, i+1)
		i--
		ds.takenSignals = append(ds.takenSignals, s.Number)

		d.now = now
		d.addRecord(journal.Record{Kind: journal.Decided, Step: uint32(at), How: x.How, Text: x.Reason})
		if err := d.applyResolution(at, plan.Resolution(x.How)); err != nil {
			d.logger().Warn("an operator's decision is of no use", "run", ds.run.id, "step", x.Step, "err", err)
		}
		d.applyEffects()
	}
}

// dropUnusedDecisions takes the decisions about steps that are not stuck any more. They would wake a run
// that waits for a decision at once, again and again.
func (ds *durableState) dropUnusedDecisions() {
	ds.Signals = slices.DeleteFunc(ds.Signals, func(s journal.Signal) bool {
		x, isDecision := s.Decision()
		if isDecision {
			ds.run.host.Log.Warn("an operator's decision is of no use: the step is not stuck any more", "run", ds.run.id, "step", x.Step)
			ds.takenSignals = append(ds.takenSignals, s.Number)
		}
		return isDecision
	})
}

// reportStuck logs that a step needs an operator. A durable run also reports it to the ledger with
// its next entry.
func (d *drive) reportStuck(i int, text, why string) {
	d.logger().Error(text, "run", d.run.id, "step", d.plan.Steps[i].Name, "err", why)
	d.noteWait()
	if d.durable != nil && !d.durable.replaying {
		d.run.durable.stuckStep = d.plan.Steps[i].Name
	}
}

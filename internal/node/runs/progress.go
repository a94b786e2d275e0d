package runs

import (
	"time"

	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// unfoldedProgressInterval is the least time between two records of a step's progress in a journal that cannot drop
// such records: the progress exceeds journal.MaxFoldedProgress.
const unfoldedProgressInterval = time.Minute

// stepProgress is the last value that the attempts of a step have reported.
type stepProgress struct {
	value  string
	losses uint32 // how many nodes the step had lost before that attempt

	// For durable runs only.
	journaled   journal.Progress
	journaledAt time.Time
}

// progressValue returns the last value that the step has reported, or "".
func (t *stepState) progressValue() string {
	if t.progress == nil {
		return ""
	}
	return t.progress.value
}

// lossesSinceProgress returns how many nodes the step has lost since it last advanced. It may have killed those.
func (t *stepState) lossesSinceProgress() int32 {
	if t.progress == nil {
		return t.losses - t.leaves
	}
	return t.losses - t.leaves - int32(t.progress.losses)
}

// Progressed implements transport.ProgressReceiver.
func (a *attempt) Progressed(value string) {
	if d := a.enterDrive(); d != nil {
		d.handleProgress(a, value, false)
		d.exit()
	}
}

// takeProgress removes the last progress from the report of an attempt, and records it.
func (d *drive) takeProgress(a *attempt, r *wire.Report) {
	if r.Outcome != wire.OK {
		d.handleProgress(a, wire.TakeProgress(r).Value, true)
		return
	}

	// No attempt follows, so the journal need not keep the value.
	if t := &d.steps[a.step]; t.progress != nil && !a.undo {
		t.progress.value = ""
		d.journalProgress(int(a.step), true)
	}
}

// handleProgress records a value of an attempt, unless that was given up. last says that the attempt has ended,
// with or without a value.
func (d *drive) handleProgress(a *attempt, value string, last bool) {
	t := &d.steps[a.step]
	if a.undo || a != t.latest || t.waiting || a.report == reportFinal || d.machine.State(int(a.step)) != plan.Running {
		return
	}

	if value != "" {
		if t.progress == nil {
			t.progress = &stepProgress{}
		}
		t.progress.value, t.progress.losses = value, uint32(t.losses-t.leaves)
	}
	d.journalProgress(int(a.step), last)
}

// journalProgress adds the progress of a step to the journal, if it has changed.
func (d *drive) journalProgress(i int, last bool) {
	p, ds := d.steps[i].progress, d.run.durable
	if d.durable == nil || p == nil || p.value == p.journaled.Value && p.losses == p.journaled.Losses {
		return
	}

	folds := ds.CanWaitInPlans && (ds.progressBytes <= journal.MaxFoldedProgress || !d.run.host.InCluster)
	if !folds && !last && d.now.Sub(p.journaledAt) < unfoldedProgressInterval {
		return
	}

	s, next := d.plan.Steps[i], journal.Progress{Number: p.journaled.Number + 1, Losses: p.losses, Value: p.value}
	ds.progressBytes += next.Size(s.Name, s.Kind) - p.journaled.Size(s.Name, s.Kind)
	p.journaled, p.journaledAt = next, d.now
	record := next.Record(d.durable.number, s.Name, s.Kind)
	d.addRecord(record)
	ds.journalBytes -= len(record.Name) + len(record.Input) // a fold drops it, so no owner will replay it
}

// restoreProgress gives the steps of a plan the progress that its journal has.
func (d *drive) restoreProgress() {
	past := d.run.durable.past
	if !past.HasProgress() {
		return
	}

	for i, s := range d.plan.Steps {
		if p := past.Progress(d.durable.number, s.Name, s.Kind); p.Number != 0 {
			d.steps[i].progress = &stepProgress{value: p.Value, losses: p.Losses, journaled: p}
			d.run.durable.progressBytes += p.Size(s.Name, s.Kind)
		}
	}
}

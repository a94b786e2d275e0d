package runs

import (
	"context"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// acknowledge records that an operator has seen the signals that a run has ended without.
func (r *runRepair) acknowledge(ctx context.Context, run *foundRun) error {
	if run.Labels[runlog.UntakenLabel] == "" {
		return skip("it has no untaken signal that needs an acknowledgement")
	}
	return r.apply(ctx, run, func() error { return r.Durable.Acknowledge(ctx, string(run.ID), r.Reason) })
}

// chooseEnding ends a failed run that is parked with standing steps: see effects.go.
func (r *runRepair) chooseEnding(ctx context.Context, run *foundRun) error {
	if run.State != record.Parked || !strings.HasPrefix(run.view.Reason, journal.EffectsStand) {
		return skip("it is not parked after a failure with steps that were not undone")
	}

	choice := journal.KeepSignal
	if r.Action == record.RepairRollback {
		choice = journal.RollbackSignal
	}
	return r.apply(ctx, run, func() error {
		return r.Durable.ResumeWithChoice(ctx, string(run.ID), &run.view, choice, string(r.Action), r.Reason)
	})
}

package journal

import "github.com/distgear/distgear/internal/machine/runlog"

// EffectsStand begins the reason of a run that is parked because it has failed with steps that were not undone.
const EffectsStand = runlog.EffectsStand

// The names of the signals by which an operator decides about such a run.
const (
	RollbackSignal = "\x00rollback" // undo the steps, and end the run
	KeepSignal     = "\x00keep"     // end the run as it is
)

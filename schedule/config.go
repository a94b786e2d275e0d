package schedule

import (
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Config says how a schedule raises its runs. The zero value is ready to use.
type Config struct {
	Overlap Overlap // zero: runs may overlap
	Missed  Missed  // zero: CatchUp, one run for all missed times

	// Options apply to each run, such as [distgear.Label] and [distgear.Key]. Those for a single raise are refused: ID,
	// Delay, Signal and Debounce.
	Options []distgear.RaiseOption
}

// Overlap is the policy for a time that comes while the schedule is blocked: while one of its runs has not ended.
// That includes an extra run of [Run], and a run that sleeps, is parked, is being undone, has been retried or
// continues in rounds. [Info.BlockedBy] names the run.
//
// A time that is held back in this way is not missed, so [LeaveOut] does not drop it however long it waits.
type Overlap string

// The policies for overlap. Allow is the default. Skip and Replace exclude [CatchUpAll].
const (
	Allow Overlap = ""     // the run is raised regardless
	Skip  Overlap = "skip" // the time gets no run

	// Wait raises one run for all such times as soon as the schedule is no longer blocked. With [CatchUpAll], each
	// time of the last day gets its own run, one after the other.
	Wait Overlap = "wait"

	// Replace cancels the earlier run, and raises a run for the latest time once that one has been undone and has
	// ended.
	Replace Overlap = "replace"
)

// parse returns the policy for overlap, or all faults of the policies.
func (c *Config) parse() (taskqueue.Overlap, error) {
	var faults []error
	if c.Missed != CatchUp && c.Missed != CatchUpAll && c.Missed != LeaveOut {
		faults = append(faults, fmt.Errorf("unknown Missed %.20q: want CatchUp, CatchUpAll or LeaveOut", string(c.Missed)))
	}

	overlap, ok := taskqueue.ParseOverlap(string(c.Overlap))
	if !ok {
		faults = append(faults, fmt.Errorf("unknown Overlap %.20q: want Allow, Skip, Wait or Replace", string(c.Overlap)))
	}
	if overlap.DropsTimes() && c.Missed == CatchUpAll {
		faults = append(faults, fmt.Errorf("the Overlap %q would drop the times that CatchUpAll catches up on: use Wait", c.Overlap))
	}
	return overlap, errors.Join(faults...)
}

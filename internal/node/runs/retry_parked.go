package runs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A retry of a parked run adopts it. Without Force, it may change only what has not been sent.
//
// Only an owner can tell what an adoption would change, and the next owner may have another handler than the one that
// parked the run. So the next owner enforces the rule. The one that parks the run adds its doubt to the reason, from
// which a dry run takes it.

// retryParked retries a parked run.
func (r *runRepair) retryParked(ctx context.Context, run *foundRun) error {
	id := string(run.ID)
	reason := durable.ParkedReason(&run.view)
	if strings.HasPrefix(reason, journal.EffectsStand) { // the handler would get the recorded failure again
		return skip(fmt.Sprintf("it has failed with steps that were not undone: end it with `distgear runs keep %s` or `distgear runs rollback %[1]s`, and retry it then", id))
	}
	if runlog.OutlastsAdoption(reason) { // no skip: only the next owner knows its handler
		run.warnings = append(run.warnings, "it would be parked again, unless a program that fits it has started")
	}
	if why := journal.DoubtIn(reason); why != "" {
		if err := r.unlessForced(run, doubt(why)); err != nil {
			return err
		}
	}

	if r.Force {
		return r.apply(ctx, run, func() error { return r.Durable.Resume(ctx, id, &run.view, r.Reason) })
	}
	return r.apply(ctx, run, func() error { return r.Durable.ResumeUnsent(ctx, id, &run.view, unforcedText(r.Reason)) })
}

// unforcedText returns the text of the note that a retry without Force leaves in a parked run.
func unforcedText(reason string) string { return strings.TrimSuffix("without force: "+reason, ": ") }

// isUnforcedAdoption reports whether retryParked has left a note without Force, and for the reason of this repair.
func (r *runRepair) isUnforcedAdoption(n runlog.Note) bool {
	return n.Verb == runlog.AdoptVerb && n.Text == taskqueue.ShortenMessage(unforcedText(r.Reason))
}

// findsRefusal reports whether a retry finds a run that an earlier one has left parked. It may then have the same reason.
func (r *runRepair) findsRefusal(run *foundRun) bool {
	if r.Action != record.RepairRetry || run.State != record.Parked || len(run.view.Notes) == 0 {
		return false
	}
	last := run.view.Notes[len(run.view.Notes)-1]
	return last.Verb == runlog.AdoptVerb && last.Text == runlog.AdoptRefused || r.Force && r.isUnforcedAdoption(last)
}

// takeRetrySignals applies the signals of durable.Client.ResumeUnsent that came with the lease.
func (ds *durableState) takeRetrySignals() {
	ds.Signals = slices.DeleteFunc(ds.Signals, func(s journal.Signal) bool {
		if s.Name != journal.RetrySignal {
			return false
		}

		// If the ledger allows an adoption too, an operator has decided so, or the run is a fork.
		if !ds.Adopt {
			ds.Adopt, ds.keepsSentSteps = true, true
		}
		ds.takenSignals = append(ds.takenSignals, s.Number)
		return true
	})
}

// mayAdopt reports whether an operator's decision lets the recorded plan x go on as m. doubt names a step that the
// adoption may repeat or pass over, or is empty. mayAdopt may unlock the run.
func (ds *durableState) mayAdopt(x *journal.PlanHistory, m *journal.CurrentPlan) (allowed bool, doubt string) {
	doubt = ds.doubtAboutAdoption(x, m)
	return ds.Adopt && (doubt == "" || !ds.keepsSentSteps), doubt
}

func (ds *durableState) doubtAboutAdoption(x *journal.PlanHistory, m *journal.CurrentPlan) string {
	f := ds.match(x, m, true)
	for i, step := range x.Facts() {
		at := slices.Index(f.JournalStep, i)
		switch {
		case !ds.mayHaveRun(x, i, &step):
		case at < 0:
			return describeStep(x, i, &step) + ", and the handler does not make it any more: it would be passed over, and a step in its place may repeat it"
		case slices.Contains(f.SentChanged, at), !step.Sent && f.UnsentChanged:
			return describeStep(x, i, &step) + " with another input than the handler gives it now: its result or its key would be taken for that of the new call"
		}
	}

	// A step that is new here may have moved here from a later plan.
	if !slices.Contains(f.JournalStep, -1) {
		return ""
	}
	for _, later := range ds.past.Plans {
		if later == x || later.Claimed {
			continue
		}
		for i, step := range later.Facts() {
			if ds.mayHaveRun(later, i, &step) {
				return describeStep(later, i, &step) + ", and a new step before it may repeat it"
			}
		}
	}
	return ""
}

// mayHaveRun reports whether step i of a recorded plan was sent, perhaps before a retry.
func (ds *durableState) mayHaveRun(x *journal.PlanHistory, i int, step *journal.StepFacts) bool {
	return step.Sent || ds.past.StandsFromEarlierTry(x.Shape.Name, x.Shape.Steps[i].Name)
}

func describeStep(x *journal.PlanHistory, i int, step *journal.StepFacts) string {
	state := "may be done"
	if step.OK {
		state = "is done"
	}
	return fmt.Sprintf("its step %s/%s %s", x.Shape.Name, x.Shape.Steps[i].Name, state)
}

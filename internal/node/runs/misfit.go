package runs

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A worker refuses a step, or its undo, if a value of the command does not fit its type. That costs no attempt. The
// step goes to each other worker in turn, and when all have refused it, a durable run is parked. The journal
// does not record which workers have refused, so each owner tries all workers again.

// stepMisfit records the workers that have refused a step or its undo.
type stepMisfit struct {
	undo      bool
	refusedBy []transport.ID
	message   string // of the last refusal
}

// passOnMisfit handles the report of a worker that has refused a command, and calls try at once. It returns false for
// any other report.
func (d *drive) passOnMisfit(i int, a *attempt, r *wire.Report, try func(int)) bool {
	if !fault.IsMisfit(r) || d.durable == nil && !d.hasOtherWorker(i, a) {
		return false
	}

	if t := &d.steps[i]; !d.replaying() {
		if t.misfit == nil || t.misfit.undo != a.undo {
			t.misfit = &stepMisfit{undo: a.undo}
		}
		t.misfit.refusedBy, t.misfit.message = append(t.misfit.refusedBy, a.at.Life), fmt.Sprintf("on %s, %s", a.at.Node, r.Error.Message)
	}
	d.retryAfter(i, 0, try)
	return true
}

// hasOtherWorker reports whether there is a worker that has refused neither the attempt a nor an earlier one.
func (d *drive) hasOtherWorker(i int, a *attempt) bool {
	refusedBy := []transport.ID{a.at.Life}
	if m := d.steps[i].misfit; m != nil && m.undo == a.undo {
		refusedBy = append(refusedBy, m.refusedBy...)
	}
	_, found := d.host.PlaceElsewhere(d.plan.Steps[i].Target, d.plan.Steps[i].Kind, refusedBy)
	return found
}

// avoidMisfits returns at, or another worker if that one has refused the command. If there is none, it parks the run
// and returns false.
func (d *drive) avoidMisfits(i int, undo bool, at membership.Place) (membership.Place, bool) {
	s, m := d.plan.Steps[i], d.steps[i].misfit
	if m == nil || m.undo != undo || !slices.Contains(m.refusedBy, at.Life) {
		return at, true
	}

	place, target, kind, refusedBy := d.host.PlaceElsewhere, s.Target, s.Kind, slices.Sorted(slices.Values(m.refusedBy))
	if other, found := place(target, kind, refusedBy); found {
		return other, true
	}

	ds := d.run.durable
	if ds == nil { // the step fails as any does that all workers refuse
		return at, true
	}

	// Other nodes that handle the event have the same workers, so the run is not passed on to them.
	_ = ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: fault.Clip(fmt.Sprintf("%s %s: %s", journal.NoWorkerFits, s.Name, m.message))})
	if d.host.InCluster {
		d.run.host.RetryMisfitsWhen(fmt.Sprint(d.host.Here, target, kind, refusedBy), func() bool {
			_, found := place(target, kind, refusedBy)
			return found
		})
	}
	return at, false
}

package situations

import (
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// This file is about plans that an adoption has passed over, and that the handler does not reach again.

// passOver replaces the first call of a waiting run, and leaves the run waiting.
func (d *deploy) passOver() {
	d.resume("verify:x wait wait fail")
	d.adopt("r", differs)
}

func TestPassedOver_IsRolledBackInItsTurn(t *testing.T) {
	effects := []string{"charge a", "verify x", "undo verify x", "undo charge a"}

	deployed(t, "saga charge:a wait", func(d *deploy) {
		d.passOver()
		d.cancel()
		d.want(d.t, effects...)
	})

	deployed(t, "saga charge:a wait", func(d *deploy) {
		d.passOver()
		d.resume("verify:x wait wait fail")
		d.want(d.t, effects...)
		wantState(d.t, d.n, "r", record.RolledBack)

		d.retry("verify:x")
		d.wantEnd("r", "x", append(effects, "verify x")...)
	})
}

// Like the run's other finished plans, it stays done unless the event has Rollback.
func TestPassedOver_StaysDoneWithoutRollback(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.passOver()
		d.cancel()
		d.want(d.t, "charge a", "verify x")
		must.Equal(d.t, "plans", len(d.find("r").Plans), 2)
	})
}

func TestPassedOver_ARetriedPlanIsLeftAlone(t *testing.T) {
	replaced := func(t *testing.T, first string, body func(d *deploy)) {
		deployed(t, first, func(d *deploy) {
			d.retry("verify:x wait fail")
			d.adopt("r", differs)
			body(d)
		})
	}

	t.Run("by a cancellation", func(t *testing.T) {
		replaced(t, "saga bank:a", func(d *deploy) {
			d.cancel()
			d.want(d.t, "bank a", "verify x", "undo verify x")

			f, err := d.event.Find(d.t.Context(), d.n, "r")
			must.OK(d.t, err)
			_, err = f.Wait(d.t.Context())
			must.Equal(d.t, "outcome after the bank may have charged", distgear.OutcomeOf(err), distgear.FailedDirty)
		})
	})
	t.Run("by another retry", func(t *testing.T) {
		replaced(t, "bank:a", func(d *deploy) {
			d.resume("verify:x wait fail")
			d.retry("verify:x wait")
			d.wantEnd("r", "x", "bank a", "verify x")
		})
	})
}

func TestPassedOver_InAForkAndInACheckOfTheJournal(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.passOver()
		j, err := replay.Record(d.t.Context(), d.n, "r")
		must.OK(d.t, err)
		must.OK(d.t, j.Check(d.t.Context(), d.event))

		d.resume("verify:x wait wait fail")
		d.script.Store("verify:y")
		id, err := d.n.ForkRun(d.t.Context(), "r", "verify", nil)
		must.OK(d.t, err)
		d.settle()
		d.wantEnd(id, "y", "charge a", "verify x", "verify y")
	})
}

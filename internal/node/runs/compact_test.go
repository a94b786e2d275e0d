package runs

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/internal/test/testkit"
)

// replayed returns the drive of a journal's only plan, after its records.
func replayed(t *testing.T, units [][]byte) *drive {
	t.Helper()
	past, err := journal.Read(units)
	if err != nil {
		t.Fatal(err)
	}

	h := &Host{Log: slog.New(slog.DiscardHandler), ReportError: func(r wire.Report, _ cluster.NodeName, _ string) error { return fault.FromWire(r.Error) }}
	r := &Run{host: h, durable: &durableState{past: past}}
	d := newDrive(r, h, PlanFromJournal(past.Plans[0]))
	d.durable = &durablePlan{}
	d.beginReplay(past.Plans[0])
	for _, x := range past.Plans[0].Records {
		replayOne(t, d, &x.Record)
	}
	return d
}

func replayOne(t *testing.T, d *drive, x *journal.Record) {
	t.Helper()
	d.now = time.Unix(1, 0)
	if err := d.replayRecord(x); err != nil {
		t.Fatal(err)
	}
	d.applyEffects()
}

// decisiveState returns all of a replayed drive on which its next decisions depend.
func decisiveState(d *drive) (state string) {
	for i := range d.steps {
		t := &d.steps[i]
		state += fmt.Sprintf("step %d is %v as %v: tries %d, losses %d, leaves %d, undo failures %d, earlier %v, waiting %v, probing %v\n",
			i, d.machine.State(i), d.machine.Outcome(i), t.tries, t.losses, t.leaves, t.undoFailures, t.earlier, t.waiting, t.probing)
	}
	return state + fmt.Sprint(d.machine.Phase(), d.durable.nextNumber)
}

// nextRecord returns a record that an owner could write next for a step, or nil.
func nextRecord(rng *rand.Rand, d *drive, i int) *journal.Record {
	t, state := &d.steps[i], d.machine.State(i)
	failures := []wire.Report{
		fault.Report(fault.Clean(fault.ErrTimeout)), fault.Report(fault.ErrTimeout), fault.NeverRan(fault.ErrLeft, fault.Refused),
		fault.WithFlags(wire.Report{Over: true}, fault.Moved), fault.WithFlags(fault.Report(fault.ErrCancelled), fault.Moved|fault.Left),
	}

	switch {
	case rng.IntN(600) == 0:
		return &journal.Record{Kind: journal.Cancelled}
	case state == plan.Stuck && rng.IntN(30) == 0:
		return &journal.Record{Kind: journal.Decided, Step: uint32(i), How: uint8(plan.RetryUndo)}
	case t.waiting:
		return &journal.Record{Kind: journal.Sent, Step: uint32(i), Undo: state != plan.Running, Number: d.durable.nextNumber, Node: "n"}
	case t.latest == nil || t.latest.report == reportFinal:
		return nil
	}

	// What an undo counts while it is stuck only sets its pace, so its failures are all of the plain kind.
	report := failures[rng.IntN(len(failures))]
	if t.latest.undo {
		report = failures[rng.IntN(2)]
	}
	if rng.IntN(60) == 0 {
		report = wire.Report{Outcome: wire.OK, Over: true}
	}
	return &journal.Record{Kind: journal.Reported, Step: uint32(i), Undo: t.latest.undo, Number: t.latest.number, Report: report}
}

// A journal that is compacted again and again replays to the same state as the whole one.
func TestCompact_ReplaysAlike(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	wholeUnits, compactedUnits := 0, 0

	for range testkit.Sized(100, 2000) {
		step := journal.Step{Undo: true, Policy: true, Idempotent: true, Retries: uint32(rng.IntN(60))}
		var u journal.Unit
		u.Add(&journal.Record{Kind: journal.Planned, Shape: &journal.Plan{Name: "1", Rollback: true, Steps: []journal.Step{step, step, step}}})
		compacted := [][]byte{u.Bytes(1)}
		whole := replayed(t, compacted)

		for n := 1; n <= 600; n++ {
			if x := nextRecord(rng, whole, rng.IntN(3)); x != nil {
				u.Add(x)
				compacted, wholeUnits = append(compacted, u.Bytes(1)), wholeUnits+1
				replayOne(t, whole, x)
			}
			if n%100 != 0 {
				continue
			}

			var err error
			if compacted, err = journal.Compact(compacted); err != nil {
				t.Fatal(err)
			}
			if got, want := decisiveState(replayed(t, compacted)), decisiveState(whole); got != want {
				t.Fatalf("compacted:\n%s\nwhole:\n%s", got, want)
			}
		}
		compactedUnits += len(compacted)
	}

	if compactedUnits > wholeUnits/3 {
		t.Errorf("%d units of %d are left", compactedUnits, wholeUnits)
	}
}

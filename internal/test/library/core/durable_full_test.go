package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// A run that is parked with a full journal can be cancelled: its current plan is undone, and it ends. A journal
// fills soonest in a process that is alone, at 131 MiB.
func TestDurable_FullJournalIsCancelled(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	if testkit.RaceDetector {
		t.Skip("it takes minutes with -race; run it with:", testkit.Command(t))
	}
	t.Parallel()
	for _, load := range []journalLoad{
		{plans: 90, steps: 1, in: 900_000, out: 900_000},
		{plans: 90, steps: 1, in: 900_000, out: 900_000, rollback: true},
		{plans: 170, steps: 1, in: 900_000, rollback: true},  // a plan is refused
		{plans: 1, steps: 160, out: 900_000, rollback: true}, // results are outstanding
		{plans: 170, steps: 1, in: 900_000, impatient: true}, // a small entry comes right after the refused one
	} {
		t.Run(fmt.Sprintf("%+v", load), load.fillAndCancel)
	}
}

// journalLoad describes a run that fills its journal.
type journalLoad struct {
	plans, steps int
	in, out      int // bytes of each step
	rollback     bool
	impatient    bool // the handler cancels each plan at once, and goes on
}

func (l journalLoad) fillAndCancel(t *testing.T) {
	type item struct {
		Plan, Step int
		Padding    string
	}
	var billed, completed sync.Map // by item, by plan
	bill := &distgear.Action[item, string]{
		Name: "bill",
		Do: func(_ context.Context, in item) (string, error) {
			billed.Store(in, true)
			return strings.Repeat("x", l.out), nil
		},
		Undo: func(_ context.Context, did distgear.Did[item, string]) error {
			billed.Delete(did.In)
			return nil
		},
	}
	fill := &distgear.Event[int, int]{Name: "fill", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		planCtx, cancel := context.WithCancel(ctx)
		defer cancel()
		if l.impatient {
			cancel()
		}

		for i := range l.plans {
			p := distgear.Plan{Rollback: l.rollback}
			for j := range l.steps {
				bill.Step(&p, distgear.Any(), item{i, j, strings.Repeat("x", l.in)})
			}
			if err := r.Do(planCtx, &p); err != nil && (!l.impatient || ctx.Err() != nil) {
				return 0, err
			}
			completed.Store(i, true)
		}
		return 0, ctx.Err()
	}}
	n := geartest.Alone(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{bill, fill} }}).Here()

	f, err := fill.Raise(t.Context(), n, 0)
	if err != nil {
		t.Fatal(err)
	}
	await := func(state record.RunState) {
		t.Helper()
		testkit.Eventually(t, "the run is "+string(state), func() bool {
			for rec, err := range n.SearchRuns(t.Context(), record.Query{}) { // FindRun would read the journal each time
				return err == nil && rec.State == state
			}
			return false
		})
	}
	await(record.Parked)
	if err := n.CancelRun(t.Context(), f.ID()); err != nil {
		t.Fatal(err)
	}
	await(record.Cancelled)

	for key := range billed.Range {
		in, _ := key.(item)
		if _, ok := completed.Load(in.Plan); l.rollback && !ok {
			t.Errorf("step %d of plan %d was not undone", in.Step, in.Plan)
		}
	}
}

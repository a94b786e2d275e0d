package situations

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// inEachFamily calls body when the run p has failed, and has kept the effects of a descendant that has charged and packed.
func inEachFamily(t *testing.T, body func(t *testing.T, n *distgear.Node, w *world, descendant record.RunID)) {
	for name, descendant := range map[string]record.RunID{"a child": "p/2/child/do", "a grandchild": "p/2/child/do/1/inner/do"} {
		t.Run(name, func(t *testing.T) {
			var w world
			reserve, charge, pack, ship := w.action("reserve"), w.action("charge"), w.action("pack"), shippingOnly("good")
			pack.Undo = nil
			moves := []move{fixed(running(charge)), running(pack)}
			inner, child := sequence("inner", moves...), sequence("child", moves...)
			if name == "a grandchild" {
				child = sequence("child", running(inner))
			}
			parent := sequence("parent", fixed(running(reserve)), fixed(running(child)), running(ship))

			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				w = world{}
				n := start.Handling(reserve, charge, pack, ship, inner, child, parent)
				must.Raise(t, n, parent, "bad", distgear.ID("p"))
				wantParkedFor(t, n, "p")
				repairRun(t, n, record.RepairKeep, "p")
				settle()
				body(t, n, &w, descendant)
			})
		})
	}
}

func TestFork_OfADescendantTakesItsStepsFromTheParent(t *testing.T) {
	inEachFamily(t, func(t *testing.T, n *distgear.Node, w *world, descendant record.RunID) {
		must.OK(t, forkAs(t, n, "fc", descendant, "pack", "y"))

		const advice = "`distgear runs fork p 2/child`"
		must.Fail(t, forkAs(t, n, "fp", "p", "ship", nil), distgear.ErrInvalid, "its fork fc", advice)
		must.Fail(t, n.RetryRun(t.Context(), "p"), distgear.ErrInvalid, "its fork fc", advice)
		sum, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"p"}, Force: true}, nil)
		must.OK(t, err)
		must.Equal(t, "skipped retries", sum.Skipped, 1)

		must.OK(t, forkAs(t, n, "fp", "p", "2/child", nil))
		repairRun(t, n, record.RepairRollback, "fp")
		settle()
		w.want(t, "reserve x", "charge x", "pack x", "pack y", "charge x", "pack x", "undo charge x", "undo reserve x")
	})
}

func TestFork_OfAParentTakesTheStepsOfItsDescendants(t *testing.T) {
	inEachFamily(t, func(t *testing.T, n *distgear.Node, w *world, descendant record.RunID) {
		must.OK(t, forkAs(t, n, "fp", "p", "ship", nil))
		must.Fail(t, forkAs(t, n, "fc", descendant, "pack", "y"), distgear.ErrInvalid, "`distgear runs fork fp 2/child`")

		repairRun(t, n, record.RepairRollback, "fp")
		settle()
		w.want(t, "reserve x", "charge x", "pack x", "undo charge x", "undo reserve x")
	})
}

func TestFork_OfAParentLeavesTheDescendantsThatItDoesNotKeep(t *testing.T) {
	inEachFamily(t, func(t *testing.T, n *distgear.Node, _ *world, descendant record.RunID) {
		must.OK(t, forkAs(t, n, "fp", "p", "2/child", "good"))
		must.OK(t, forkAs(t, n, "fc", descendant, "pack", "y"))
		wantState(t, n, "fc", record.OK)
	})
}

func TestFork_OfAParentAndOfADescendantConcurrently(t *testing.T) {
	inEachFamily(t, func(t *testing.T, n *distgear.Node, _ *world, descendant record.RunID) {
		var ofParent, ofDescendant error
		var wg sync.WaitGroup
		wg.Go(func() { ofParent = forkAs(t, n, "fp", "p", "ship", "good") })
		wg.Go(func() { ofDescendant = forkAs(t, n, "fc", descendant, "pack", "y") })
		wg.Wait()
		if ofParent == nil && ofDescendant == nil {
			t.Error("both forks have the descendant's steps")
		}

		// Both may be refused. The advice of the refusals then completes them.
		if ofParent != nil {
			must.OK(t, forkAs(t, n, "fp", "p", "2/child", "good"))
			must.OK(t, forkAs(t, n, "fc", descendant, "pack", "y"))
		}
	})
}

// onlyRunOf returns the ID of the one run of an event.
func onlyRunOf(t *testing.T, n *distgear.Node, e *textEvent) record.RunID {
	t.Helper()
	for run, err := range n.SearchRuns(t.Context(), record.Query{Events: []string{e.Name}}) {
		must.OK(t, err)
		return run.ID
	}
	t.Fatalf("%s has no run", e.Name)
	return ""
}

func TestFork_OfAChildWaitsForAParentThatIsNotDurable(t *testing.T) {
	var w world
	charge, pack := w.action("charge"), w.action("pack")
	child := sequence("child", running(charge), running(pack))
	parent := inMemory(sequence("parent", running(child), sleepingADay))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, parent, "x")
		settle()
		id := onlyRunOf(t, n, child)
		must.Fail(t, forkAs(t, n, "f", id, "pack", nil), distgear.ErrInvalid, "may still undo")

		must.OK(t, n.CancelRun(t.Context(), f.ID()))
		settle()
		must.OK(t, forkAs(t, n, "f", id, "pack", nil))
	}, charge, pack, child, parent)
}

// No journal leads from the parent to a child of a run that is not durable, so the parent's fork is accepted.
func TestFork_KeepsItsStepsIfAnAncestorUndoesTheOriginal(t *testing.T) {
	var w world
	charge, pack, ship := w.action("charge"), w.action("pack"), shippingOnly("good")
	child := sequence("child", running(charge), running(pack))
	nested := inMemory(sequence("nested", running(child)))
	parent := sequence("parent", running(nested), running(ship))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, parent, "x", distgear.ID("p"))
		wantParkedFor(t, n, "p")
		must.OK(t, n.TerminateRun(t.Context(), "p", "why"))
		must.OK(t, forkAs(t, n, "fc", onlyRunOf(t, n, child), "pack", nil))
		must.OK(t, forkAs(t, n, "fp", "p", "ship", nil))

		repairRun(t, n, record.RepairRollback, "fp")
		settle()
		w.want(t, "charge x", "pack x", "pack x")
		wantListedAs(t, n, "fp", record.Failed)
	}, charge, pack, ship, child, nested, parent)
}

func TestFork_OfASupersededParentTakesTheStepsOfItsChild(t *testing.T) {
	var w world
	charge, pack, ship := w.action("charge"), w.action("pack"), shippingOnly("good")
	child := sequence("child", running(charge), running(pack))
	parent := keeping(sequence("parent", func(ctx context.Context, r *distgear.Run, _ string) error {
		return signalBranch(r, "add")(ctx)
	}, fixed(running(child)), running(ship)))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for _, in := range []string{"bad", "good"} {
			must.Raise(t, n, parent, in, distgear.ID("p"), distgear.Signal{Name: "add"})
			settle()
		}
		must.OK(t, forkAs(t, n, "fp", "p/@0", "ship", "good"))
		must.Fail(t, forkAs(t, n, "fc", "p/1/child/do", "pack", nil), distgear.ErrInvalid, "`distgear runs fork fp 1/child`")
		must.OK(t, forkAs(t, n, "fc", "p/@1/1/child/do", "pack", nil))
	}, charge, pack, ship, child, parent)
}

// A fork from the pivot can undo the steps before it, which the original could not.
func TestFork_FromAPivotTakesOverTheStepsBeforeIt(t *testing.T) {
	var w world
	charge, send := w.action("charge"), w.action("send")
	order := sequence("order", running(charge), func(ctx context.Context, r *distgear.Run, in string) error {
		p := distgear.Plan{Rollback: true}
		send.Step(&p, distgear.Any(), in).Pivot()
		return errors.Join(r.Do(ctx, &p), errGivenUp)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "x", distgear.ID("o"))
		settle()
		for i, want := range []error{nil, distgear.ErrInvalid} {
			if err := forkAs(t, n, fmt.Sprint("f", i), "o", "send", nil); !errors.Is(err, want) {
				t.Errorf("fork %d returned %v, want %v", i, err, want)
			}
		}
	}, charge, send, order)
}

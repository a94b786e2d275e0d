package situations

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// shippingOnly returns an action that fails clean for any input but one.
func shippingOnly(good string) *textAction {
	return &textAction{Name: "ship", Do: func(_ context.Context, in string) (string, error) {
		if in != good {
			return "", distgear.Clean(errGivenUp)
		}
		return in, nil
	}}
}

// fixed makes a move with an input that does not depend on the run's.
func fixed(m move) move {
	return func(ctx context.Context, r *distgear.Run, _ string) error { return m(ctx, r, "x") }
}

func forkAs(t *testing.T, n *distgear.Node, id string, original record.RunID, from string, in any) error {
	t.Helper()
	_, err := n.ForkRun(t.Context(), original, from, in, distgear.ID(id))
	settle()
	return err
}

func TestFork_TakesOverTheStepsOfItsOriginal(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *distgear.Node){
		"parked":     func(*testing.T, *distgear.Node) {},
		"kept":       func(t *testing.T, n *distgear.Node) { repairRun(t, n, record.RepairKeep, "o") },
		"cancelled":  func(t *testing.T, n *distgear.Node) { _ = n.CancelRun(t.Context(), "o") }, // it is parked again
		"terminated": func(t *testing.T, n *distgear.Node) { must.OK(t, n.TerminateRun(t.Context(), "o", "why")) },
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			charge, ship := w.action("charge"), shippingOnly("good")
			order := sequence("order", fixed(running(charge)), running(ship))

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				must.Raise(t, n, order, "bad", distgear.ID("o"))
				wantParkedFor(t, n, "o")
				before(t, n)
				settle()

				for range 2 {
					must.OK(t, forkAs(t, n, "f", "o", "ship", "good"))
				}
				wantState(t, n, "f", record.OK)
				wantListedAs(t, n, "o", record.Failed)
				must.Equal(t, "skipped rollbacks", repairRun(t, n, record.RepairRollback, "o").Skipped, 1)
				sum, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"o"}, Force: true}, nil)
				must.OK(t, err)
				must.Equal(t, "skipped retries", sum.Skipped, 1)
				must.Fail(t, forkAs(t, n, "g", "o", "ship", nil), distgear.ErrInvalid, "1/charge", "`distgear runs fork f ship`")
				w.want(t, "charge x")

				// The steps pass on along the chain.
				must.OK(t, forkAs(t, n, "g", "f", "ship", "bad"))
				repairRun(t, n, record.RepairRollback, "g")
				settle()
				w.want(t, "charge x", "undo charge x")
			}, charge, ship, order)
		})
	}
}

func TestFork_LeavesNoStepWithoutAnOwner(t *testing.T) {
	var w world
	charge, reserve, ship := w.action("charge"), w.action("reserve"), shippingOnly("good")
	order := sequence("order", fixed(running(charge)), running(reserve), running(ship))
	child := sequence("child", running(charge), running(reserve))
	parent := rollingBack(sequence("parent", running(child), sleepingADay))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "bad", distgear.ID("o"))
		must.Raise(t, n, parent, "x", distgear.ID("p"))
		settle()

		must.Fail(t, forkAs(t, n, "f", "p/1/child/do", "reserve", nil), distgear.ErrInvalid, "run p may still undo")
		must.Fail(t, forkAs(t, n, "p", "o", "ship", "good"), distgear.ErrConflict)
		must.Fail(t, forkAs(t, n, "f", "o", "reserve", "good"), distgear.ErrInvalid, "2/reserve", "`distgear runs keep o`")
		must.OK(t, forkAs(t, n, "anew", "o", "charge", "good"))
		wantState(t, n, "o", record.Parked)

		repairRun(t, n, record.RepairKeep, "o")
		settle()
		must.OK(t, forkAs(t, n, "f", "o", "reserve", "good"))
		wantState(t, n, "f", record.OK)
		must.OK(t, n.TerminateRun(t.Context(), "p", "the test ends"))
	}, charge, reserve, ship, order, child, parent)
}

func TestFork_OneOfConcurrentForksGetsTheSteps(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		var w world
		charge, ship := w.action("charge"), shippingOnly("good")
		order := sequence("order", fixed(running(charge)), running(ship))
		n := start.Handling(charge, ship, order)
		must.Raise(t, n, order, "bad", distgear.ID("o"))
		wantParkedFor(t, n, "o")

		var forks atomic.Int32
		var wg sync.WaitGroup
		for i := range 4 {
			wg.Go(func() {
				if err := forkAs(t, n, fmt.Sprint("f", i), "o", "ship", "good"); err == nil {
					forks.Add(1)
				} else if !errors.Is(err, distgear.ErrInvalid) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		must.Equal(t, "forks", forks.Load(), 1)
	})
}

func TestFork_WhoseCallerStopsCanBeCompleted(t *testing.T) {
	const latency, command = 100 * time.Millisecond, "`distgear runs fork o ship --id f`"
	halfDone := 0
	for stopAfter := latency / 2; stopAfter < 18*latency; stopAfter += 2 * latency {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			var w world
			charge, ship := w.action("charge"), shippingOnly("good")
			order := sequence("order", fixed(running(charge)), running(ship))
			hub := network.StartHub("hub", time.Minute, charge, ship, order)
			operator := network.JoinHub(hub, "operator")
			must.Raise(t, hub, order, "bad", distgear.ID("o"))
			wantParkedFor(t, hub, "o")
			must.FindRun(t, operator, "o")

			network.Delay("operator", latency)
			ctx, cancel := context.WithTimeout(t.Context(), stopAfter)
			defer cancel()
			_, err := operator.ForkRun(ctx, "o", "ship", "good", distgear.ID("f"))
			settle()

			if _, missing := hub.FindRun(t.Context(), "f"); missing != nil && must.FindRun(t, hub, "o").State != record.Parked {
				halfDone++
				if err == nil || !strings.Contains(err.Error(), command) {
					t.Errorf("the fork's error does not name the command: %v", err)
				}
				wantListedAs(t, hub, "o", record.Failed)
				if reason := must.FindRun(t, hub, "o").Error; !strings.Contains(reason, command) {
					t.Errorf("the original does not name the command: %s", reason)
				}
				if err := hub.RetryRun(t.Context(), "o"); err == nil || strings.Contains(err.Error(), "runs retry f") {
					t.Errorf("the retry of the original returned %v", err)
				}
			}

			must.OK(t, forkAs(t, hub, "f", "o", "ship", "good"))
			wantState(t, hub, "f", record.OK)
			must.Fail(t, forkAs(t, hub, "g", "o", "ship", "good"), distgear.ErrInvalid, "its fork f")
			w.want(t, "charge x")
		})
	}
	if halfDone < 2 {
		t.Errorf("only %d callers have stopped between the end of the original and the raise", halfDone)
	}
}

// A parked run never expires, and its fork may not have been raised.
func TestFork_LeavesAParkedOriginalUntilItIsDeleted(t *testing.T) {
	var w world
	charge, ship := w.action("charge"), shippingOnly("good")
	order := sequence("order", fixed(running(charge)), running(ship))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "bad", distgear.ID("o"))
		wantParkedFor(t, n, "o")
		must.OK(t, forkAs(t, n, "f", "o", "ship", "good"))
		time.Sleep(8 * 24 * time.Hour)
		wantListedAs(t, n, "o", record.Failed)
	}, charge, ship, order)
}

func approving(ctx context.Context, r *distgear.Run, _ string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	_, err := r.Approve(ctx, "pay")
	return err
}

func TestFork_WithAnotherInputAsksAgain(t *testing.T) {
	var w world
	charge, ship := w.action("charge"), shippingOnly("good")
	charging := fixed(running(charge))

	for name, moves := range map[string][]move{
		"a step before the approval": {charging, approving, running(ship)},
		"a step after it":            {approving, charging, running(ship)},
	} {
		t.Run(name, func(t *testing.T) {
			w = world{}
			order := keeping(sequence("order", moves...))
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				must.Raise(t, n, order, "bad", distgear.ID("o"))
				must.OK(t, n.ApproveRun(t.Context(), "o", "pay", record.Approval{Approved: true}))
				testkit.Elapse(2 * time.Hour)

				must.OK(t, forkAs(t, n, "same", "o", "ship", "bad"))
				wantState(t, n, "same", record.Failed)

				must.OK(t, forkAs(t, n, "other", "same", "ship", "good"))
				must.Equal(t, "waits", fmt.Sprint(must.FindRun(t, n, "other").Waits), "[approve pay]")
				must.OK(t, n.ApproveRun(t.Context(), "other", "pay", record.Approval{Approved: true}))
				settle()
				wantState(t, n, "other", record.OK)
				w.want(t, "charge x")
			}, charge, ship, order)
		})
	}
}

func TestFork_WithAnotherInputKeepsNoApprovalOfARace(t *testing.T) {
	ship := shippingOnly("good")
	order := sequence("order", func(ctx context.Context, r *distgear.Run, in string) error {
		_, err := r.First(ctx,
			func(ctx context.Context) error { return approving(ctx, r, in) },
			func(ctx context.Context) error { return sleepingADay(ctx, r, in) })
		return err
	}, running(ship))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "bad", distgear.ID("o"))
		must.OK(t, n.ApproveRun(t.Context(), "o", "pay", record.Approval{Approved: true}))
		settle()
		must.Fail(t, forkAs(t, n, "f", "o", "ship", "good"), distgear.ErrInvalid, "`distgear raise order JSON`")
	}, ship, order)
}

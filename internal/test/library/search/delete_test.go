package search_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func deleteRuns(t *testing.T, n *distgear.Node, r record.Repair) (sum record.RepairSummary, whys string) {
	t.Helper()
	r.Action, r.Reason = record.RepairDelete, "on request"
	return repair(t, n, r)
}

func ids(all ...record.RunID) []record.RunID { return all }

func wantGone(t *testing.T, n *distgear.Node, all ...record.RunID) {
	t.Helper()
	for _, id := range all {
		_, err := n.FindRun(t.Context(), id)
		must.Fail(t, err, distgear.ErrNoRun)
	}
}

// filler pushes the runs that have ended so far out of the hub's memory.
var filler = &distgear.Event[string, int]{Name: "filler", Durable: true, On: func(context.Context, *run, string) (int, error) { return 0, nil }}

func fillArchive(t *testing.T, n *distgear.Node) {
	t.Helper()
	for range 600 {
		must.Result(t, must.Raise(t, n, filler, strings.Repeat("x", 60<<10)))
	}
}

// parentOf returns an event that raises a child as often as its input says.
func parentOf(child *event) *event {
	return &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, children int) (int, error) {
		p := distgear.Plan{Name: "p"}
		for range children {
			child.Step(&p, distgear.Any(), 0)
		}
		return 0, r.Do(ctx, &p)
	}}
}

func TestDeleteRemovesEndedRunsWithTheirChildren(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		child := &event{Name: "child", Durable: true, On: func(_ context.Context, r *run, _ int) (int, error) { return 0, r.Label("customer", "") }}
		order, refund := parentOf(child), failsIfNegative("refund")
		n := start(order, child, refund, filler)
		ann, ofTheTest := distgear.Label("customer", "ann"), record.Query{Events: []string{"order", "child", "refund"}}

		raise(t, n, order, "archived", 70, ann) // more children than one operation names
		raise(t, n, refund, "archived-bob", 1, distgear.Label("customer", "bob"))
		settle()
		fillArchive(t, n)
		raise(t, n, order, "recent", 1, ann)
		raise(t, n, refund, "failed", -1, ann) // its node remembers it too
		raise(t, n, refund, "open", 1, ann, distgear.Delay(time.Hour))
		settle()
		before := search(t, n, ofTheTest)
		must.Equal(t, "runs", len(strings.Fields(before)), 76)

		r := record.Repair{Query: record.Query{Labels: labels{"customer": "ann"}}, DryRun: true}
		sum, whys := deleteRuns(t, n, r)
		must.Equal(t, "dry run", sum, record.RepairSummary{Matched: 4, Done: 3, Skipped: 1})
		must.Equal(t, "it counts the children", strings.Contains(whys, ": 70"), true)
		must.Equal(t, "runs after the dry run", search(t, n, ofTheTest), before)

		r.DryRun = false
		sum, whys = deleteRuns(t, n, r)
		must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 4, Done: 3, Skipped: 1})
		must.Equal(t, "reason", whys, "it has not ended: cancel or terminate it first")
		must.Equal(t, "runs afterwards", search(t, n, ofTheTest), "archived-bob open")
		wantGone(t, n, "archived", "recent", "failed")

		_, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairDelete, IDs: ids("recent"), Reason: "again"}, nil)
		must.Fail(t, err, distgear.ErrNoRun)
		_, err = n.RepairRuns(t.Context(), record.Repair{Action: record.RepairDelete, Query: record.Query{Events: []string{"refund", "ordre"}}, Reason: "typo"}, nil)
		wantInvalid(t, err, `did you mean "order"`, "no run was deleted")
		_, err = n.RepairRuns(t.Context(), record.Repair{Action: record.RepairDelete, IDs: ids("archived-bob")}, nil)
		wantInvalid(t, err, "Reason")
		must.FindRun(t, n, "archived-bob")
	})
}

func TestDeleteFindsARunThatIsStoredBeyondItsRetention(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		order := failsIfNegative("order")
		order.Retain = time.Hour
		n := start(order, filler)

		// A block of the archive stays until its last run expires.
		must.Result(t, raise(t, n, order, "early", 1, distgear.Label("customer", "ann")))
		testkit.Elapse(10 * time.Minute)
		must.Result(t, raise(t, n, order, "late", 1))
		settle()
		fillArchive(t, n)
		testkit.Elapse(55 * time.Minute)
		wantGone(t, n, "early")

		for _, want := range []int{1, 0} {
			sum, _ := deleteRuns(t, n, record.Repair{Query: record.Query{Labels: labels{"customer": "ann"}}})
			must.Equal(t, "deletion", sum, record.RepairSummary{Matched: want, Done: want})
		}
	})
}

func TestDeleteKeepsWhatAnotherRunNeeds(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		child := failsIfNegative("child")
		order := parentOf(child)
		n := start(order, child)
		must.Result(t, raise(t, n, order, "o", 1))

		_, whys := deleteRuns(t, n, record.Repair{Query: record.Query{Events: []string{"child"}}})
		must.Equal(t, "a child alone", whys, "it is a part of run o: delete that")

		_, err := n.ForkRun(t.Context(), "o", "child", nil, distgear.ID("f"), distgear.Delay(time.Minute))
		must.OK(t, err)
		_, whys = deleteRuns(t, n, record.Repair{IDs: ids("o")})
		must.Equal(t, "with an open fork", whys, "its fork f has not ended")

		testkit.Elapse(2 * time.Minute)
		_, whys = deleteRuns(t, n, record.Repair{IDs: ids("o")})
		must.Equal(t, "with an ended fork", strings.HasPrefix(whys, "its fork f has copies"), true)

		sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("o", "f")})
		must.Equal(t, "both", sum, record.RepairSummary{Matched: 2, Done: 2})
		must.Equal(t, "runs afterwards", search(t, n, record.Query{}), "")
	})
}

// Workers remember the outcomes of a run's steps for a while after its end.
func TestADeletedIDRunsAgain(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		var calls atomic.Int64
		count := &distgear.Action[int, int]{Name: "count", Do: func(context.Context, int) (int, error) { return int(calls.Add(1)), nil }}
		order := oneChain("order", count)
		n := start(order, count)

		for i := 1; i <= 4; i++ {
			must.Result(t, raise(t, n, order, "o", i))
			must.Equal(t, "calls", calls.Load(), int64(i))
			sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("o")})
			must.Equal(t, fmt.Sprint("deletion ", i), sum.Done, 1)
		}
	})
}

func TestDeleteRemovesARunThatIsNotDurableFromItsNode(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		plain := failsIfNegative("plain")
		plain.Durable = false
		n := start(plain)
		must.Result(t, raise(t, n, plain, "a", 1))
		must.Result(t, raise(t, n, plain, "ab", 1))

		sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("a")})
		must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 1, Done: 1})
		must.Equal(t, "runs afterwards", search(t, n, record.Query{}), "ab")
	})
}

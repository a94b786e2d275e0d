package search_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestDeleteReportsAnExpiredRunWhoseIDWasReused(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		order := failsIfNegative("order")
		order.Retain = time.Hour
		n := start(order, filler)

		must.Result(t, raise(t, n, order, "o", 1, distgear.Label("customer", "ann")))
		testkit.Elapse(10 * time.Minute)
		must.Result(t, raise(t, n, order, "late", 1))
		settle()
		fillArchive(t, n)
		testkit.Elapse(55 * time.Minute)
		until := time.Now().Add(-time.Hour)
		must.Result(t, raise(t, n, order, "o", 2, distgear.Label("customer", "bob")))

		ann := record.Query{Labels: labels{"customer": "ann"}}
		for _, q := range []record.Query{ann, {Before: until}} {
			sum, whys := deleteRuns(t, n, record.Repair{Query: q})
			must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 1, Skipped: 1})
			must.Equal(t, "it names the cause", strings.Contains(whys, "has taken its ID"), true)
			must.Equal(t, "the later run", must.FindRun(t, n, "o").Labels["customer"], "bob")
		}

		deleteRuns(t, n, record.Repair{IDs: ids("o")})
		sum, _ := deleteRuns(t, n, record.Repair{Query: ann})
		must.Equal(t, "after the deletion of both", sum, record.RepairSummary{})
	})
}

func TestDeleteReportsAnExpiredTaskWhoseIDWasReused(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		mail, n := (&world{}).action("mail", false), start.Handling()
		pad := &distgear.Action[int, string]{Name: "pad", Do: func(context.Context, int) (string, error) { return strings.Repeat("x", 60<<10), nil }}
		jobs := executor.Config{Durable: true, Retain: time.Minute}.New(n, "jobs")
		working, stop := context.WithCancel(t.Context())
		var worker sync.WaitGroup
		defer worker.Wait()
		defer stop()
		worker.Go(func() { _ = jobs.Work(working, 1, mail, pad) })

		must.Result(t, submit(t, jobs, mail, "m", 0, executor.Key("ann")))
		testkit.Elapse(10 * time.Second)
		must.Result(t, submit(t, jobs, mail, "late", 0))
		for range 600 { // more than the hub keeps in memory
			f, err := executor.Submit(t.Context(), jobs, pad, 0)
			must.OK(t, err)
			must.Result(t, f)
		}
		testkit.Elapse(55 * time.Second)
		must.Result(t, submit(t, jobs, mail, "m", 0, executor.Key("bob")))

		sum := repairTasks(t, n, executor.Repair{Action: record.RepairDelete, Filter: executor.TaskFilter{Key: "ann"}, Reason: "on request"})
		must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 1, Skipped: 1})
	})
}

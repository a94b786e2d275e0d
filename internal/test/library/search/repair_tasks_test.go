package search_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

func repairTasks(t *testing.T, n *distgear.Node, r executor.Repair) record.RepairSummary {
	t.Helper()
	r.Reason = "outage"
	sum, err := executor.Operate(n).Repair(t.Context(), "jobs", r, nil)
	must.OK(t, err)
	settle()
	return sum
}

func TestRetriedTasksOfAKeyKeepTheirOrder(t *testing.T) {
	const many = 500
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		var isUp atomic.Bool
		var mu sync.Mutex
		sent := map[int][]int{} // by key
		send := &distgear.Action[int, int]{Name: "send", Do: func(_ context.Context, in int) (int, error) {
			if !isUp.Load() {
				return 0, errDown
			}
			mu.Lock()
			defer mu.Unlock()
			sent[in%5] = append(sent[in%5], in)
			return 0, nil
		}}
		n := start.Handling()
		jobs := work(t, n, executor.Config{KeyConcurrency: 1}, send)
		for i := range many {
			submit(t, jobs, send, fmt.Sprint("t", i), i, executor.Key(fmt.Sprint("k", i%5)))
		}
		settle()
		isUp.Store(true)

		r := executor.Repair{Action: record.RepairRetry, Filter: executor.TaskFilter{State: "failed"}, DryRun: true}
		must.Equal(t, "dry run", repairTasks(t, n, r), record.RepairSummary{Matched: many, Done: many})
		must.Equal(t, "failed after the dry run", strings.Count(taskStates(t, n), ":failed"), many)

		r.DryRun = false
		must.Equal(t, "retry", repairTasks(t, n, r), record.RepairSummary{Matched: many, Done: many})
		must.Equal(t, "a retry of all", repairTasks(t, n, executor.Repair{Action: record.RepairRetry, All: true}), record.RepairSummary{Matched: many, Skipped: many})

		mu.Lock()
		defer mu.Unlock()
		for key := range 5 {
			if len(sent[key]) != many/5 || !slices.IsSorted(sent[key]) {
				t.Errorf("key %d has sent %v", key, sent[key])
			}
		}
	})
}

func TestTasksAreCancelledAndDeletedByFilter(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		w := &world{failures: map[string]error{"render": errDown}}
		send, render := w.action("send", false), w.action("render", false)
		n := start.Handling()
		jobs := work(t, n, executor.Config{}, send, render)
		ann, later := executor.Key("ann"), executor.Delay(time.Hour)

		submit(t, jobs, send, "old", 0, ann, later)
		settle()
		middle := time.Now()
		settle()
		submit(t, jobs, send, "ann-done", 0, ann)
		submit(t, jobs, render, "ann-failed", 0, ann)
		submit(t, jobs, send, "ann-later", 0, ann, later)
		submit(t, jobs, send, "bob-later", 0, executor.Key("bob"), later)
		settle()

		ofAnn := executor.TaskFilter{Key: "ann"}
		sum := repairTasks(t, n, executor.Repair{Action: record.RepairCancel, Filter: ofAnn, Since: middle})
		must.Equal(t, "cancellation", sum, record.RepairSummary{Matched: 3, Done: 1, Skipped: 2})
		must.Equal(t, "tasks", taskStates(t, n), "ann-done:ok ann-failed:failed ann-later:cancelled bob-later:delayed old:delayed")

		for _, dryRun := range []bool{true, false} {
			sum = repairTasks(t, n, executor.Repair{Action: record.RepairDelete, Filter: ofAnn, Since: middle.Add(-time.Minute), DryRun: dryRun})
			must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 4, Done: 3, Skipped: 1})
		}
		must.Equal(t, "tasks", taskStates(t, n), "bob-later:delayed old:delayed")
		health, err := shared.Doctor(t.Context(), n)
		must.OK(t, err)
		must.Equal(t, "doctor names the failed task", strings.Contains(fmt.Sprint(health), "ann-failed"), false)

		ops := executor.Operate(n)
		for want, r := range map[string]executor.Repair{
			`did you mean "send"`: {Action: record.RepairCancel, Filter: executor.TaskFilter{Action: "sned"}, Reason: "why"},
			"Filter.State":        {Action: record.RepairCancel, Filter: executor.TaskFilter{State: "waiting"}, Reason: "why"},
			"set All":             {Action: record.RepairCancel, Reason: "why"},
			"Reason":              {Action: record.RepairDelete, IDs: []executor.TaskID{"old"}},
			"field Action":        {Action: record.RepairTerminate, All: true, Reason: "why"},
		} {
			_, err := ops.Repair(t.Context(), "jobs", r, nil)
			wantInvalid(t, err, want)
		}
		_, err = ops.Repair(t.Context(), "job", executor.Repair{Action: record.RepairCancel, All: true, Reason: "why"}, nil)
		must.Fail(t, err, executor.ErrNoExecutor, `did you mean "jobs"`)
		_, err = ops.Repair(t.Context(), "jobs", executor.Repair{Action: record.RepairDelete, IDs: []executor.TaskID{"olf"}, Reason: "why"}, nil)
		must.Fail(t, err, executor.ErrNoTask)
	})
}

func TestTasksThatAreNotDurableAreCancelledByFilter(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		send := (&world{}).action("send", false)
		n := start(send)
		jobs := executor.New(n, "jobs")
		submit(t, jobs, send, "bob", 0, executor.Delay(time.Hour))
		f := submit(t, jobs, send, "ann", 0, executor.Delay(time.Hour))

		sum := repairTasks(t, n, executor.Repair{Action: record.RepairCancel, Filter: executor.TaskFilter{Prefix: "a"}})
		must.Equal(t, "cancellation", sum, record.RepairSummary{Matched: 1, Done: 1})
		_, err := f.Wait(t.Context())
		must.Fail(t, err, distgear.ErrCancelled)
		must.Equal(t, "the other task waits", strings.Contains(taskStates(t, n), "bob:delayed"), true)
		repairTasks(t, n, executor.Repair{Action: record.RepairCancel, All: true})
	})
}

func TestPurgeEmptiesAQueueAndAdmitsWaitingPutters(t *testing.T) {
	const capacity = 10_000
	check := func(t *testing.T, user, operator *distgear.Node) {
		ctx := t.Context()
		q := shared.NewQueue[string](user, "thumbs", capacity)
		_, err := q.PutAll(ctx, slices.Repeat([]string{strings.Repeat("x", 300)}, capacity)...)
		must.OK(t, err)
		put := make(chan error, 1)
		go func() { put <- q.Put(ctx, "later") }()
		settle()

		_, err = shared.PurgeQueue(ctx, operator, "thumb", shared.Purge{Reason: "typo"}, nil)
		wantInvalid(t, err, `did you mean "thumbs"`)
		_, err = shared.PurgeQueue(ctx, operator, "thumbs", shared.Purge{}, nil)
		wantInvalid(t, err, "Reason")

		batches := 0
		for _, dryRun := range []bool{true, false} {
			sum, err := shared.PurgeQueue(ctx, operator, "thumbs", shared.Purge{Reason: "stale", DryRun: dryRun}, func(record.Repaired, record.RepairSummary) { batches++ })
			must.OK(t, err)
			must.Equal(t, "purge", sum, record.RepairSummary{Matched: capacity, Done: capacity})
		}
		must.Equal(t, "there is progress", batches > 1, true)

		must.OK(t, <-put)
		left, err := q.Drain(ctx)
		must.OK(t, err)
		must.Equal(t, "items afterwards", strings.Join(left, " "), "later")
	}

	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		n := start()
		check(t, n, n)
	})
	t.Run("from another node", func(t *testing.T) {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			n := network.New(testcluster.Handling()).Here()
			check(t, n, network.Join(distgear.Config{Name: "operator", Hub: n.HubURL()}))
		})
	})
}

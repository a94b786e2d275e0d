package hub_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func TestErase_ADeletionWarnsOfValuesThatWereRemovedBefore(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir()})
	c, ctx := joinCustomers(t, h.URL()), t.Context()
	c.store("ann")
	wantWarnings := func(want bool) {
		t.Helper()
		runs, err := c.node.RepairRuns(ctx, record.Repair{Action: record.RepairDelete, All: true, DryRun: true}, nil)
		expect.OK(t, err)
		tasks, err := executor.Operate(c.node).Repair(ctx, "jobs", executor.Repair{Action: record.RepairDelete, All: true, DryRun: true}, nil)
		expect.OK(t, err)
		expect.Equal(t, "warnings", [2]bool{runs.Warning != "", tasks.Warning != ""}, [2]bool{want, want})
	}
	wantWarnings(false)

	// The input of a task is removed some time after its success.
	jobs := executor.Config{Durable: true, Retain: time.Hour}.New(c.node, "large")
	working, stop := context.WithCancel(ctx)
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	worker.Go(func() { _ = jobs.Work(working, 1, echo) })
	f, err := executor.Submit(ctx, jobs, echo, strings.Repeat("x", 100<<10))
	expect.OK(t, err)
	expect.Result(t, f)
	expect.OK(t, h.EraseNow(ctx))
	wantWarnings(true)
}

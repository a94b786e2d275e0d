package hub_test

import (
	"context"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

var (
	toll = &distgear.Action[int, int]{Name: "toll", Do: func(context.Context, int) (int, error) { return 0, nil }}
	trip = &distgear.Event[int, int]{Name: "trip", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		var p distgear.Plan
		toll.Step(&p, distgear.Any(), 0)
		return 0, r.Do(ctx, &p)
	}}

	pauseOfToll = record.PauseRequest{PauseTarget: record.PauseTarget{Action: "toll"}, Reason: "outage"}
	deleteAll   = record.Repair{Action: record.RepairDelete, All: true, Reason: "on request"}
)

func joinTrips(t *testing.T, h *hub.Hub) *distgear.Node {
	return testcluster.Join(t, distgear.Config{Hub: h.URL(), Handlers: []distgear.Handler{trip, toll}, Logger: quiet()})
}

func TestPauses_AreInSnapshots(t *testing.T) {
	t.Parallel()
	ctx, cfg := t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir()}
	h := startHub(t, cfg)
	n := joinTrips(t, h)
	awaitWaiting := func(want int) {
		testkit.Eventually(t, "the pause holds back the runs and the task", func() bool {
			all, err := n.Pauses(ctx)
			return err == nil && len(all) == 1 && all[0].Waiting == want
		})
	}

	_, err := n.Pause(ctx, pauseOfToll)
	expect.OK(t, err)
	expect.Raise(t, n, trip, 0, distgear.ID("before"))
	_, err = executor.Submit(ctx, executor.Config{Durable: true}.New(n, "jobs"), toll, 0, executor.ID("task"))
	expect.OK(t, err)
	awaitWaiting(2)

	// A deletion is followed by a snapshot, which replaces the log.
	_, err = n.RepairRuns(ctx, deleteAll, nil)
	expect.OK(t, err)
	expect.OK(t, h.EraseNow(ctx))
	expect.OK(t, n.Leave(ctx))
	h.Close()

	n = joinTrips(t, startHub(t, cfg))
	working, stop := context.WithCancel(ctx)
	worked := make(chan error)
	go func() { worked <- executor.Config{Durable: true}.New(n, "jobs").Work(working, 1, toll) }()
	defer func() { stop(); <-worked }()
	expect.Raise(t, n, trip, 0, distgear.ID("after"))
	awaitWaiting(3)

	_, err = n.Resume(ctx, pauseOfToll)
	expect.OK(t, err)
	testkit.Eventually(t, "all work ends", func() bool {
		task, _ := executor.Operate(n).Task(ctx, "jobs", "task")
		return task.State == "ok" && expect.FindRun(t, n, "before").State == record.OK && expect.FindRun(t, n, "after").State == record.OK
	})
}

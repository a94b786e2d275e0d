package executor_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

func TestFailedTask_StaysUntilItIsDeleted(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, n := t.Context(), network.StartHub("hub", time.Minute)
		hasFinding := func() bool {
			health, err := shared.Doctor(ctx, n)
			must.OK(t, err)
			return slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "failed" })
		}

		mail := &distgear.Action[int, int]{Name: "mail", Do: func(context.Context, int) (int, error) { return 0, errTold }}
		ex := executor.Config{Durable: true}.New(n, "mails")
		stop := startWork(t, ex, mail)
		_, err := executor.Submit(ctx, ex, mail, 0, executor.ID("t"))
		must.OK(t, err)
		must.OK(t, ex.Await(ctx))
		stop()

		time.Sleep(time.Minute)
		must.Equal(t, "a finding", hasFinding(), true)

		sum, err := executor.Operate(n).Repair(ctx, "mails", executor.Repair{Action: record.RepairDelete, IDs: []executor.TaskID{"t"}, Reason: "seen"}, nil)
		must.OK(t, err)
		must.Equal(t, "deleted tasks", sum.Done, 1)
		must.Equal(t, "a finding after the deletion", hasFinding(), false)
	})
}

package ids_test

import (
	"context"
	"errors"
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

// failing returns an action that fails until isFixed is set, and then returns its idempotency key.
func failing(isFixed *atomic.Bool) *distgear.Action[string, string] {
	return &distgear.Action[string, string]{Name: "send", Do: func(ctx context.Context, _ string) (string, error) {
		if !isFixed.Load() {
			return "", errors.New("no such mailbox")
		}
		return distgear.IdempotencyKey(ctx), nil
	}}
}

func TestFailedTask_StaysInMemoryToo(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		var isFixed atomic.Bool
		n, ctx, send := start.Handling(), t.Context(), failing(&isFixed)
		ex, ops := executor.Config{Durable: true}.New(n, "pool"), executor.Operate(n)

		generated, deleted := submit(t, ex, send, "ann").ID(), submit(t, ex, send, "bob").ID()
		submit(t, ex, send, "eve", executor.ID("chosen"))
		submit(t, ex, send, "joe")
		time.Sleep(365 * 24 * time.Hour)

		health, err := shared.Doctor(ctx, n)
		must.OK(t, err)
		must.Equal(t, "well", health.Well, false)

		isFixed.Store(true)
		must.OK(t, ops.Retry(ctx, "pool", generated))
		for action, id := range map[record.RepairAction]executor.TaskID{record.RepairRetry: "chosen", record.RepairDelete: deleted} {
			_, err = ops.Repair(ctx, "pool", executor.Repair{Action: action, IDs: []executor.TaskID{id}, Reason: "fixed"}, nil)
			must.OK(t, err)
		}
		must.OK(t, ex.Await(ctx))

		f, err := executor.Find[string](ctx, ex, "chosen")
		must.OK(t, err)
		_, err = f.Wait(ctx)
		must.OK(t, err)
		must.Fail(t, n.Leave(ctx), distgear.ErrDropped, `failed tasks of executor "pool" in memory: 1`)
	})
}

func TestLeave_ReportsTheErrorsOfTasksThatNoCallerHasRead(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx, send := start.Handling(), t.Context(), failing(new(atomic.Bool))
		ex := working(t, n, executor.Config{}, send)

		submit(t, ex, send, "unread")
		submit(t, ex, send, "counted", executor.Batch("mails"))
		submit(t, ex, send, "cancelled", executor.Delay(time.Hour)).Cancel()
		readLater := submit(t, ex, send, "read later")

		impatient, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := submit(t, ex, send, "given up", executor.Delay(time.Minute)).Wait(impatient)
		must.Fail(t, err, context.DeadlineExceeded)

		must.OK(t, ex.Await(ctx))
		for range 2 {
			if _, err := readLater.Wait(ctx); err == nil {
				t.Fatal("the task has not failed")
			}
		}
		must.Fail(t, n.Leave(ctx), distgear.ErrDropped, "no caller has read from their futures: 1")
	})
}

func TestFailedTask_StaysInMemoryIfItFitsNoWorker(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start.Handling(), t.Context()
		ex, ops := executor.Config{Durable: true}.New(n, "pool"), executor.Operate(n)
		oldRelease, stop := context.WithCancel(ctx)
		defer stop()
		go func() { _ = ex.Work(oldRelease, 1, notify[mail]()) }()
		time.Sleep(time.Second)

		retried := submit(t, ex, notify[alarm](), alarm{Severity: "high"}, executor.ID("retried")).ID()
		submit(t, ex, notify[alarm](), alarm{Severity: "low"})
		time.Sleep(365 * 24 * time.Hour)

		stop()
		time.Sleep(time.Second)
		must.OK(t, ops.Retry(ctx, "pool", retried))
		must.OK(t, ex.Await(ctx))
		must.Fail(t, n.Leave(ctx), distgear.ErrDropped, `failed tasks of executor "pool" in memory: 1`)
	})
}

package backlog_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// The runs of the burst block, so only their starts can make room for others.
func TestBurst_DelaysNoOtherEvent(t *testing.T) {
	const burst, delay = 6 * taskqueue.StartWindow, 10 * time.Millisecond
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var started atomic.Int64
		unblock := make(chan struct{})
		defer close(unblock)
		renew := &distgear.Event[int, int]{Name: "renew", Durable: true, On: func(context.Context, *distgear.Run, int) (int, error) {
			started.Add(1)
			<-unblock
			return 0, nil
		}}
		checkout := &distgear.Event[int, int64]{Name: "checkout", Durable: true, On: func(context.Context, *distgear.Run, int) (int64, error) {
			return started.Load(), nil
		}}

		front := network.StartHub("front", 0)
		worker := network.JoinHub(front, "worker", checkout)
		for i := range burst {
			if _, err := renew.Raise(t.Context(), front, i); err != nil {
				t.Fatal(err)
			}
		}

		// The checkout comes when the hub has begun to lease the burst.
		network.Delay("worker", delay)
		if err := worker.Handle(renew); err != nil {
			t.Fatal(err)
		}
		for started.Load() == 0 {
			testkit.Elapse(time.Millisecond)
		}
		run, err := checkout.Raise(t.Context(), front, 0)
		if err != nil {
			t.Fatal(err)
		}
		if before, err := run.Wait(t.Context()); err != nil || before > 2*taskqueue.StartWindow {
			t.Errorf("%d of the %d runs of the burst have started before the checkout: %v", before, burst, err)
		}

		testkit.Elapse(time.Second)
		if started.Load() != burst {
			t.Errorf("%d of %d runs have started while the others block", started.Load(), burst)
		}
	})
}

package executor_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// After a stall a worker may take its session for lapsed, while the hub does not. If they passed the task back and forth
// without a pause, the bubble's clock would never reach the next heartbeat.
func TestDurable_AWorkerWithALapsedSessionDoesNotSpin(t *testing.T) {
	for stall := 2 * time.Second; stall <= 5*time.Second; stall += 250 * time.Millisecond {
		t.Run(fmt.Sprint(stall), func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				c := network.NewWithTTL(3*time.Second, geartest.Nodes{Count: 1})
				s := site{submitter: c.Here(), worker: c.Node(c.Name(0)), durable: true}
				echo := &distgear.Action[int, int]{Name: "echo", Idempotent: true, Retries: 1, Do: func(_ context.Context, in int) (int, error) { return in, nil }}
				s.work(t, s.executor(s.worker, "echoes", executor.Config{}), 1, echo)
				testkit.Elapse(time.Second)

				network.Cut(c.Name(0))
				f, err := executor.Submit(t.Context(), s.executor(s.submitter, "echoes", executor.Config{}), echo, 7)
				testkit.Elapse(stall)
				network.Heal(c.Name(0))
				testkit.Elapse(5 * time.Second)
				if got, err := wait(t, f, err); got != 7 || err != nil {
					t.Errorf("the task returns %d and %v, want 7", got, err)
				}
			})
		})
	}
}

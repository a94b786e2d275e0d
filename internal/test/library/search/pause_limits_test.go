package search_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestPausedRunsDoNotHoldUpOtherUsersOfALimitedAction(t *testing.T) {
	const paused = 600 // more than the ledger takes out of the line in one entry
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		proceed := make(chan struct{})
		charge := &distgear.Action[int, int]{Name: "charge", Limits: distgear.Limits{Concurrency: 1}, Do: func(context.Context, int) (int, error) {
			<-proceed
			return 0, nil
		}}
		order, refund := oneChain("order", charge), oneChain("refund", charge)
		n := start.Handling(order, refund, charge)
		raise(t, n, refund, "first", 0)
		settle()
		for i := range paused {
			raise(t, n, order, fmt.Sprint("o", i), 0)
		}
		settle()
		raise(t, n, refund, "last", 0)
		settle()

		pause(t, n, target{Event: "order"})
		close(proceed)
		testkit.Elapse(time.Second)
		must.Equal(t, "done", search(t, n, record.Query{States: states{record.OK}}), "first last")

		resume(t, n, target{Event: "order"})
		testkit.Elapse(time.Minute)
		must.Equal(t, "open after the pause", search(t, n, record.Query{States: states{record.Waiting, record.Running, record.Failed}}), "")
	})
}

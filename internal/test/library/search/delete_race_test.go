package search_test

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestDeleteTakesAChildThatIsRaisedMeanwhile(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		child := failsIfNegative("child")
		cart := cartOf(child)
		n := network.New(testcluster.Handling(cart, child)).Here()

		// Ask is replaced first, because a raise reads it on another goroutine.
		var ended <-chan struct{}
		ask, endRun := n.Room().Ask, sync.OnceFunc(func() {
			raise(t, n, cart, "c", 0, distgear.Signal{Name: "go"})
			<-ended
		})
		n.Room().Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
			if bytes.Contains(question, []byte(`"descendants":true`)) {
				defer endRun()
			}
			return ask(ctx, kind, question)
		}

		ended = raise(t, n, cart, "c", 0).Done()
		settle()

		sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("c")})
		must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 1, Done: 1})
		must.Equal(t, "runs afterwards", search(t, n, record.Query{}), "")
	})
}

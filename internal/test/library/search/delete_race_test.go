package search_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	repairs "github.com/distgear/distgear/internal/node/repair"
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

// A retry may come after the node has read the run, so the ledger checks that the search is up to date.
func TestDeleteRefusesASearchFromBeforeARetry(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		order := failsIfNegative("order")
		n := network.New(testcluster.Handling(order)).Here()
		raise(t, n, order, "o", -1)
		settle()
		before := repairs.Descendants{SearchedAt: time.Now().UnixMilli()}

		settle()
		sum, _ := repair(t, n, record.Repair{Action: record.RepairRetry, IDs: ids("o"), Reason: "fixed"})
		must.Equal(t, "retried", sum.Done, 1)
		settle()

		deleter, err := repairs.NewDeleter(t.Context(), n.Room(), n.Room().Ledger.Object(proto.KindExecutor, proto.RunsExecutor, 0, nil), false)
		must.OK(t, err)
		_, err = deleter.Delete(t.Context(), "o", before, nil)
		must.Fail(t, err, repairs.ErrSearchIsOld)

		found, err := deleter.Delete(t.Context(), "o", repairs.Descendants{SearchedAt: time.Now().UnixMilli()}, nil)
		must.OK(t, err)
		must.Equal(t, "a later search deletes it", found, true)
	})
}

package search_test

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	repairs "github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/internal/test/testkit"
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
		ask, endRun := nodeapi.Of(n).Ask, sync.OnceFunc(func() {
			raise(t, n, cart, "c", 0, distgear.Signal{Name: "go"})
			<-ended
		})
		nodeapi.Of(n).Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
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

		deleter := repairs.NewDeleter(nodeapi.Of(n).Ledger.Object(proto.KindExecutor, proto.RunsExecutor, 0, nil), false)
		_, err := deleter.Delete(t.Context(), "o", before, nil)
		must.Fail(t, err, repairs.ErrSearchIsOld)

		found, err := deleter.Delete(t.Context(), "o", repairs.Descendants{SearchedAt: time.Now().UnixMilli()}, nil)
		must.OK(t, err)
		must.Equal(t, "a later search deletes it", found, true)
	})
}

func TestDeleteTakesTheChildOfARetryThatItDidNotSee(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var isRetried atomic.Bool
		var children atomic.Int32
		child := &event{Name: "child", Durable: true, On: func(context.Context, *run, int) (int, error) {
			children.Add(1)
			return 0, nil
		}}
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			if !isRetried.Load() {
				return 0, errDown
			}
			p := distgear.Plan{Name: "p"}
			child.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}}
		n := network.StartHub("hub", 0, order, child)
		network.JoinHub(n, "slow")

		// The deletion searches for descendants, reads the run, and waits for all nodes. The retry falls into that wait.
		searched := make(chan struct{})
		ask, holdDeletion := nodeapi.Of(n).Ask, sync.OnceFunc(func() {
			network.Cut("slow")
			close(searched)
		})
		nodeapi.Of(n).Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
			if bytes.Contains(question, []byte(`"descendants":true`)) {
				defer holdDeletion()
			}
			return ask(ctx, kind, question)
		}

		raise(t, n, order, "o", 0)
		settle()
		deleted := make(chan record.RepairSummary, 1)
		go func() {
			sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("o")})
			deleted <- sum
		}()
		<-searched
		testkit.Elapse(100 * time.Millisecond)

		isRetried.Store(true)
		sum, _ := repair(t, n, record.Repair{Action: record.RepairRetry, IDs: ids("o"), Reason: "fixed"})
		must.Equal(t, "retried", sum.Done, 1)
		testkit.Elapse(time.Second)
		must.Equal(t, "children raised", children.Load(), 1)
		network.Heal("slow")

		must.Equal(t, "deletion", <-deleted, record.RepairSummary{Matched: 1, Done: 1})
		must.Equal(t, "runs afterwards", search(t, n, record.Query{}), "")
	})
}

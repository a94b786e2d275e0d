package limits_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// The owner of a run makes a step itself, and is cut off at each point of the way. Meanwhile another node takes the
// run over and rolls it back. The hub's confirmation of the step, or its leave, may reach the first node after that.
func TestNoStepBeginsAfterItsNodeWasLost(t *testing.T) {
	t.Run("no limits", func(t *testing.T) { cutAtEachPoint(t, distgear.Limits{}) })
	t.Run("limits", func(t *testing.T) { cutAtEachPoint(t, distgear.Limits{Concurrency: 1}) })
}

func cutAtEachPoint(t *testing.T, limits distgear.Limits) {
	const latency = 50 * time.Millisecond
	for cutAfter := latency / 2; cutAfter < 8*latency; cutAfter += latency {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			var healed atomic.Bool
			began := make(chan struct{}, 1) // only the first call of the handler counts
			book := &action{Name: "book", Limits: limits, Do: func(context.Context, string) (string, error) {
				if healed.Load() {
					t.Errorf("cut after %v: the step begins when its run has ended", cutAfter)
				}
				return "", nil
			}}
			trip := &distgear.Event[string, string]{Name: "trip", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
				select {
				case began <- struct{}{}:
				default:
				}
				return book.Run(ctx, r, distgear.On("first"), "")
			}}

			hub := network.StartHub("hub", testcluster.ShortTTL)
			network.JoinHub(hub, "first", trip, book)
			network.Delay("first", latency)
			f, err := trip.Raise(t.Context(), hub, "")
			must.OK(t, err)

			<-began
			time.Sleep(cutAfter)
			network.Cut("first")
			network.JoinHub(hub, "second", trip)

			// The cut outlasts the node's membership, but not its session with the ledger.
			time.Sleep(2 * testcluster.ShortTTL)
			select {
			case <-f.Done():
				healed.Store(true)
			default:
			}
			network.Heal("first")
			time.Sleep(time.Minute)
		})
	}
}

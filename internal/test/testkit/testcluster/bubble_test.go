package testcluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestMain(m *testing.M) { geartest.Main(m, nil) }

// A delay and a cut act on the link of one node, and take the bubble's time exactly.
func TestBubble_DelayAndCut(t *testing.T) {
	echo := &distgear.Action[int, int]{Name: "echo", Do: func(_ context.Context, in int) (int, error) { return in, nil }}
	nodes := geartest.Nodes{Count: 2, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{echo} }}

	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		const ttl, delay = testcluster.ShortTTL, 100 * time.Millisecond
		c := network.NewWithTTL(ttl, nodes)
		wantCall := func(name cluster.NodeName, want time.Duration) {
			t.Helper()
			began := time.Now()
			if _, err := echo.Call(t.Context(), c.Here(), distgear.On(name), 1); err != nil || time.Since(began) != want {
				t.Errorf("a call to %s took %v, want %v: %v", name, time.Since(began), want, err)
			}
		}

		network.Delay("node-1", delay)
		wantCall("node-1", 2*delay)
		wantCall("node-2", 0)
		network.Delay("node-1", 0)

		network.Cut("node-1")
		cutAt := time.Now()
		c.Await("node-1", cluster.Lost)
		if took := time.Since(cutAt); took < ttl/2 || took > ttl+ttl/5 {
			t.Errorf("the node was lost %v after the cut, with a TTL of %v", took, ttl)
		}
		wantCall("node-2", 0)

		time.Sleep(time.Minute) // both ends give up the connection
		network.Heal("node-1")
		c.Await("node-1", cluster.Alive)
	})
}

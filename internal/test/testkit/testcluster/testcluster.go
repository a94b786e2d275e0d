// Package testcluster starts the clusters of DistGear's own tests. They lose a node only if the
// test asks for that, whereas those of geartest lose one when the machine stalls for a second.
//
//	c := testcluster.New(t, geartest.Nodes{Handlers: handlers})
//	c := testcluster.NewWithTTL(t, testcluster.ShortTTL, geartest.Nodes{Role: "worker"}) // to kill a node
//
// A test that cuts a link, waits out a timeout or has an upper bound on time runs in a [Bubble],
// unless it needs child processes or three hubs.
package testcluster

import (
	"cmp"
	"context"
	"os"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
)

// ShortTTL is the TTL of a test that waits until a node is lost. The other nodes keep their leases
// through a stall of three fifths of it.
const ShortTTL = testkit.ShortTTL

// New is [geartest.StartCluster] with testkit.TTL.
func New(t testing.TB, nodes geartest.Nodes) *geartest.Cluster {
	t.Helper()
	return NewWithTTL(t, testkit.TTL, nodes)
}

// NewWithTTL is [geartest.StartCluster] with the given TTL.
func NewWithTTL(t testing.TB, ttl time.Duration, nodes geartest.Nodes) *geartest.Cluster {
	t.Helper()
	return geartest.StartCluster(t, withTTL(ttl, nodes))
}

// Placements is [geartest.Placements] with testkit.TTL.
func Placements(t *testing.T, nodes geartest.Nodes, body func(t *testing.T, c *geartest.Cluster)) {
	t.Helper()
	geartest.Placements(t, withTTL(testkit.TTL, nodes), body)
}

// AtMinLevel returns nodes whose cluster stays at the lowest feature level, as it does until all hubs are upgraded.
func AtMinLevel(nodes geartest.Nodes) geartest.Nodes {
	configure := nodes.Configure
	nodes.Configure = func(cfg *distgear.Config) {
		if configure != nil {
			configure(cfg)
		}
		if cfg.Serve != "" {
			cfg.MaxLevel = int(proto.MinLevel)
		}
	}
	return nodes
}

// withTTL sets the TTL of each node before the test's own Configure sees it.
func withTTL(ttl time.Duration, nodes geartest.Nodes) geartest.Nodes {
	configure := nodes.Configure
	nodes.Configure = func(cfg *distgear.Config) {
		cfg.TTL = ttl
		if configure != nil {
			configure(cfg)
		}
	}
	return nodes
}

// Hubs is [geartest.StartHubs], except that a zero TTL means testkit.TTL.
func Hubs(t testing.TB, hubs geartest.Hubs) *geartest.HubProcesses {
	t.Helper()
	hubs.TTL = cmp.Or(hubs.TTL, testkit.TTL)
	return geartest.StartHubs(t, hubs)
}

// Join starts one node, which leaves when the test ends. If the node hosts a hub, a zero TTL means
// testkit.TTL. An empty Dir means [distgear.InMemory].
func Join(t testing.TB, cfg distgear.Config) *distgear.Node {
	t.Helper()
	cfg.Dir = cmp.Or(cfg.Dir, os.Getenv("DISTGEAR_DIR"), distgear.InMemory)
	if cfg.Serve != "" {
		cfg.TTL = cmp.Or(cfg.TTL, testkit.TTL)
	}

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	n, err := distgear.Join(ctx, cfg)
	if err != nil {
		t.Fatalf("joining: %v", err)
	}

	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		if err := nodeapi.IgnoreDropped(n.Leave(ctx)); err != nil {
			t.Errorf("node %s: leaving: %v", n.Name(), err)
		}
	})
	return n
}

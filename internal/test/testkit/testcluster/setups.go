package testcluster

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

// Quiet returns a logger that discards everything.
func Quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// Handling describes two nodes that both have the handlers.
func Handling(handlers ...distgear.Handler) geartest.Nodes {
	return geartest.Nodes{Count: 2, Handlers: func(*distgear.Node) []distgear.Handler { return handlers }}
}

// A Starter starts the nodes of a test, and returns the first. The test calls it within its bubble,
// because the handlers' channels and timers must be made there.
type Starter func(nodes geartest.Nodes) *distgear.Node

// Handling starts the nodes that the package's [Handling] describes.
func (start Starter) Handling(handlers ...distgear.Handler) *distgear.Node {
	return start(Handling(handlers...))
}

// AloneInBubble runs body in a synctest bubble. Its Starter starts one node that is alone.
func AloneInBubble(t *testing.T, body func(t *testing.T, start Starter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		body(t, func(nodes geartest.Nodes) *distgear.Node { return geartest.Alone(t, nodes).Here() })
	})
}

// ClusterInBubble runs body in a [Bubble]. Its Starter starts a cluster with one hub.
func ClusterInBubble(t *testing.T, body func(t *testing.T, start Starter)) {
	t.Helper()
	Bubble(t, func(t *testing.T, network *Network) {
		body(t, func(nodes geartest.Nodes) *distgear.Node { return network.New(nodes).Here() })
	})
}

// InEachBubble runs body in two subtests, with [AloneInBubble] and with [ClusterInBubble].
func InEachBubble(t *testing.T, body func(t *testing.T, start Starter)) {
	t.Helper()
	t.Run("alone", func(t *testing.T) { AloneInBubble(t, body) })
	t.Run("cluster", func(t *testing.T) { ClusterInBubble(t, body) })
}

// WithEachNumberOfHubs runs body in subtests in real time, with a node that has the handlers: alone,
// with one hub, and at whole length with three. TestMain must register [geartest.HubsRole] as "hubs".
func WithEachNumberOfHubs(t *testing.T, body func(t *testing.T, n *distgear.Node), handlers ...distgear.Handler) {
	t.Helper()
	t.Run("alone", func(t *testing.T) { body(t, Join(t, distgear.Config{Handlers: handlers})) })
	t.Run("one hub", func(t *testing.T) { body(t, Join(t, distgear.Config{Serve: "127.0.0.1:0", Handlers: handlers})) })
	t.Run("three hubs", func(t *testing.T) {
		testkit.Long(t, "it waits for an election")
		hubs := Hubs(t, geartest.Hubs{Role: "hubs"})
		body(t, Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: handlers}))
	})
}

// StartAlone starts a quiet node that is alone.
func (n *Network) StartAlone(handlers ...distgear.Handler) *distgear.Node {
	n.t.Helper()
	return n.Join(distgear.Config{Handlers: handlers, Logger: Quiet()})
}

// StartHub starts a quiet node that hosts a hub. A zero ttl means testkit.TTL.
func (n *Network) StartHub(name cluster.NodeName, ttl time.Duration, handlers ...distgear.Handler) *distgear.Node {
	n.t.Helper()
	return n.Join(distgear.Config{Name: name, Serve: "127.0.0.1:0", TTL: ttl, Handlers: handlers, Logger: Quiet()})
}

// JoinHub adds a quiet node to the cluster of hub, and returns when the bubble is idle.
func (n *Network) JoinHub(hub *distgear.Node, name cluster.NodeName, handlers ...distgear.Handler) *distgear.Node {
	n.t.Helper()
	node := n.Join(distgear.Config{Name: name, Hub: hub.HubURL(), Handlers: handlers, Logger: Quiet()})
	synctest.Wait()
	return node
}

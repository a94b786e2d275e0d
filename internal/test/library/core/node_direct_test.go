package core_test

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
)

func directConnections(n *distgear.Node) int64 { return nodeapi.Of(n).Links.Counters.Direct.Load() }

// callOften makes far more calls to the first node than a direct connection needs to begin.
func callOften(t *testing.T, w *world, from *distgear.Node) {
	t.Helper()
	for range 200 {
		if _, err := w.bare.Call(t.Context(), from, distgear.On(w.Name(0)), "x"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDirect_BusyNodesConnect(t *testing.T) {
	t.Parallel()
	w := nodes(t, nil)
	for _, from := range []*distgear.Node{w.Here(), w.Node(w.Name(1))} {
		testkit.Eventually(t, "a direct connection", func() bool {
			callOften(t, w, from)
			return directConnections(from) == 1
		})
	}
	if n := directConnections(w.Node(w.Name(2))); n != 0 {
		t.Fatalf("an idle node has %d direct connections", n)
	}
}

func TestDirect_NotWithNoDirect(t *testing.T) {
	t.Parallel()
	w := nodes(t, func(ns *geartest.Nodes) {
		ns.Configure = func(c *distgear.Config) { c.NoDirect = c.Name == "node-1" }
	})
	if callOften(t, w, w.Here()); directConnections(w.Here()) != 0 {
		t.Fatal("they have connected")
	}
}

// Users' tests rely on it: a node whose proxy is cut is cut off from all others.
func TestDirect_NotPastAProxy(t *testing.T) {
	t.Parallel()
	w := nodes(t, func(ns *geartest.Nodes) { ns.Proxied = true })
	callOften(t, w, w.Here())

	w.Cut(w.Name(0))
	defer w.Heal(w.Name(0))

	// The action's own limits end the call. A short context could end before the command is sent.
	brief := w.with(func(a *action) { a.QueueTimeout, a.Timeout = 100*time.Millisecond, 100*time.Millisecond })
	if _, err := brief.Call(t.Context(), w.Here(), distgear.On(w.Name(0)), "x"); !errors.Is(err, distgear.ErrUnknown) {
		t.Fatalf("a call to a node that is cut off: %v", err)
	}
}

package geartest

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest/internal/static"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// builtinHubRole is the role of the hubs that this package starts. Main knows it without an entry
// in Roles.
const builtinHubRole = "geartest hub"

// testbed holds the hubs, links and nodes of one placement and mode, and injects the faults. Only
// the test's goroutine uses it.
type testbed struct {
	t         testing.TB
	matrix    *Matrix
	placement Placement
	mode      Mode
	rand      *rand.Rand
	log       *testLog

	localHub *distgear.Node // the hub, if it is in this process
	hubs     *HubProcesses  // the hubs, if they are child processes
	hubCount int            // number of those
	links    []*Proxy
	nodes    []*distgear.Node // by the index of the part
}

func newTestbed(t testing.TB, m *Matrix, placement Placement, mode Mode) *testbed {
	t.Helper()
	bed := &testbed{t: t, matrix: m, placement: placement, mode: mode, log: &testLog{to: t.Output()}}
	t.Cleanup(bed.log.close)
	bed.rand = rand.New(rand.NewPCG(m.Seed, 1<<63))

	if placement == OnOneNode {
		n := bed.startNode(distgear.Config{Name: "alone"})
		for range m.Count {
			bed.nodes = append(bed.nodes, n)
		}
		return bed
	}

	switch mode {
	case Restarts, Absences:
		bed.hubCount = 1
	case Failovers:
		bed.hubCount = 3
	default:
		bed.localHub = bed.startNode(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
	}
	if bed.hubCount > 0 { // a single hub needs a disk; three replicate the ledger
		bed.hubs = StartHubs(t, Hubs{Role: builtinHubRole, Count: bed.hubCount, Disk: bed.hubCount == 1, TTL: bed.ttl()})
	}

	if placement == OnNodes {
		for i := range m.Count {
			bed.nodes = append(bed.nodes, bed.join(cluster.NodeName(fmt.Sprint("part-", i))))
		}
	}
	return bed
}

// ttl returns the time-to-live of the nodes' sessions. Their ledger sessions last three times that.
func (bed *testbed) ttl() time.Duration {
	if bed.mode == Absences || bed.mode == Isolations {
		// Sessions must end soon here, but that of Setup or Verify must survive a stall of a second.
		return 500 * time.Millisecond
	}
	return fastTTL
}

func (bed *testbed) hubURL() string {
	if bed.localHub != nil {
		return bed.localHub.HubURL()
	}
	return bed.hubs.URLs()
}

// startNode starts a node in this process.
func (bed *testbed) startNode(cfg distgear.Config) *distgear.Node {
	bed.t.Helper()
	ctx, cancel := context.WithTimeout(bed.t.Context(), defaultTimeout)
	defer cancel()

	cfg.TTL = bed.ttl()
	cfg.Logger = slog.New(slog.NewTextHandler(bed.log, nil)).With("at", cfg.Name)
	n, err := distgear.Join(nodeapi.ForTest(ctx), cfg)
	if err != nil {
		bed.t.Fatalf("node %s: %v", cfg.Name, err)
	}

	bed.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), defaultTimeout)
		defer cancel()
		if err := nodeapi.IgnoreDropped(n.Leave(ctx)); err != nil {
			bed.t.Errorf("node %s: leaving: %v", cfg.Name, err)
		}
		static.Check(bed.t, nodeapi.Of(n))
	})
	return n
}

// join starts a node that joins the hub. In modes that cut links, the node gets its own proxy.
func (bed *testbed) join(name cluster.NodeName) *distgear.Node {
	bed.t.Helper()
	hub := bed.hubURL()
	if bed.mode == Cuts || bed.mode == Isolations {
		link := NewProxy(bed.t, hostPort(bed.t, hub))
		bed.links = append(bed.links, link)
		hub = "nats://" + link.Addr()
	}
	return bed.startNode(distgear.Config{Name: name, Hub: hub})
}

// sleep waits for d, or until the test ends.
func (bed *testbed) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-bed.t.Context().Done():
	}
}

// injectFaults injects the faults of the mode, and returns no sooner than after Matrix.Least.
func (bed *testbed) injectFaults() {
	bed.t.Helper()
	end := time.Now().Add(bed.matrix.Least)
	if bed.placement != OnOneNode && (bed.hubs != nil || len(bed.links) > 0) {
		for range bed.matrix.Faults {
			bed.sleep(bed.matrix.Every)
			bed.injectFault()
		}
		bed.sleep(bed.matrix.Every)
	}
	bed.sleep(time.Until(end))
}

// cutTime is how long a link is cut.
const cutTime = 100 * time.Millisecond

// injectFault causes one fault and repairs it.
func (bed *testbed) injectFault() {
	bed.t.Helper()
	if bed.mode == Cuts {
		var cut []*Proxy
		for _, l := range bed.links {
			if len(cut) == 0 || bed.rand.IntN(2) == 0 {
				cut = append(cut, l)
				l.Cut()
			}
		}
		bed.sleep(cutTime)
		for _, l := range cut {
			if bed.rand.IntN(2) == 0 {
				l.Reset()
			}
			l.Heal()
		}
		return
	}

	if bed.mode == Isolations {
		l := bed.links[bed.rand.IntN(len(bed.links))]
		l.Cut()
		bed.sleep(4 * bed.ttl()) // ledger sessions last 3 TTLs
		l.Heal()
		return
	}

	i := 0
	if bed.hubCount > 1 {
		if i = bed.rand.IntN(bed.hubCount); bed.rand.IntN(2) == 0 {
			i = bed.hubs.Writer()
		}
	}
	if bed.mode == Failovers && bed.rand.IntN(2) == 0 {
		bed.hubs.Freeze(i)
		bed.sleep(bed.matrix.Every + 3*time.Second)
		bed.hubs.Thaw(i)
		return
	}

	bed.hubs.Kill(i)
	switch bed.mode {
	case Absences:
		bed.sleep(4 * bed.ttl()) // ledger sessions last 3 TTLs
	case Failovers:
		bed.sleep(bed.matrix.Every + 3*time.Second) // the others work on meanwhile
	default:
	}
	bed.restartHub(i)
}

// restartHub starts a hub that was killed.
func (bed *testbed) restartHub(i int) {
	bed.t.Helper()
	began := time.Now()
	bed.hubs.Start(i)
	bed.t.Logf("hub %d took %v to serve again", i, time.Since(began).Round(time.Millisecond))
}

// killWriter kills the hub that writes the ledger, so that Verify sees only state that survives
// this. A single hub is restarted; one of three is not.
func (bed *testbed) killWriter() {
	bed.t.Helper()
	if bed.hubs == nil {
		return
	}

	i := bed.hubs.Writer()
	bed.hubs.Kill(i)
	if bed.hubCount == 1 {
		bed.restartHub(i)
	}
}

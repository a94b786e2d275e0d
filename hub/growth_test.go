package hub_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/test/testkit"
)

// crowd is a cluster that is too large for each node to hear of each other one's load and leave.
type crowd struct {
	nodes            []*node
	load             atomic.Int64 // commands in flight at each node, and its memory
	acknowledgements atomic.Int64
}

const crowdSize = 80

// joinCrowd joins all nodes at once, and returns when all know all.
func joinCrowd(t *testing.T, url string) *crowd {
	t.Helper()
	c := &crowd{}
	for i := range crowdSize {
		c.nodes = append(c.nodes, newNode(t, url, fmt.Sprint("n", i), "work"))
	}

	c.each(t, func(n *node) (err error) {
		cfg := n.config()
		cfg.Load = func() members.Load { return members.Load{InFlight: int(c.load.Load()), Memory: uint64(c.load.Load())} }
		cfg.OnLeft = func(uint64) { c.acknowledgements.Add(1) }
		n.s, err = membership.Open(within(t), cfg)
		return err
	})
	for _, n := range c.nodes {
		n.until("all members", func() bool { return len(n.s.View().Handling("work")) == crowdSize })
	}
	return c
}

func (c *crowd) each(t *testing.T, do func(*node) error) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range c.nodes {
		wg.Go(func() {
			if err := do(n); err != nil {
				t.Error(err)
			}
		})
	}
	if wg.Wait(); t.Failed() {
		t.FailNow()
	}
}

// countMembers returns how many members of a node's view have a load for which is returns true.
func (n *node) countMembers(is func(members.Load) bool) (count int) {
	for _, m := range n.s.View().All() {
		if is(m.Load) {
			count++
		}
	}
	return count
}

// In a large cluster a node gets only the loads that it needs, and acknowledges no leave.
func TestGrowth_LoadsAndLeaves(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: 5 * time.Second}) // loads travel with beats
	c := joinCrowd(t, h.URL())
	idle, placer, lister := c.nodes[0], c.nodes[1], c.nodes[2]
	busy := func(l members.Load) bool { return l.InFlight == 7 }
	whole := func(l members.Load) bool { return l.InFlight == 7 && l.Memory == 7 }

	for _, n := range []*node{idle, placer} { // so that no beat is under way that was sent in a small cluster
		received := n.end.Counters.MessagesReceived.Load()
		testkit.Eventually(t, "answer to a beat", func() bool { return n.end.Counters.MessagesReceived.Load() > received })
	}
	c.load.Store(7)
	placer.s.NotePlacement()
	testkit.Eventually(t, "commands in flight at the node that places work", func() bool { return placer.countMembers(busy) == crowdSize })
	testkit.Eventually(t, "loads at the node that lists members", func() bool {
		lister.s.RefreshLoads(t.Context())
		return lister.countMembers(whole) == crowdSize
	})
	if unasked := idle.countMembers(busy) + placer.countMembers(whole); unasked > crowdSize/4 { // a suspect member's change has its load
		t.Errorf("%d loads were sent that nobody needs", unasked)
	}

	if err := lister.s.Leave(within(t)); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.sees(lister.name, members.Left)
	}
	if got := c.acknowledgements.Load(); got > 0 {
		t.Errorf("%d nodes acknowledge one leave", got)
	}
}

// A hub that has lost its ledger asks a few nodes for their views, not all.
func TestGrowth_FewNodesSendTheirView(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	cfg := hub.Config{URLs: s.URL()}
	h := startHub(t, cfg)
	c := joinCrowd(t, s.URL())

	sent, old := map[*node]uint64{}, c.nodes[0].s.View().Hub
	for _, n := range c.nodes {
		sent[n] = n.end.Counters.BytesSent.Load()
	}
	h.Close()
	startHub(t, cfg)

	witnesses := 0
	for _, n := range c.nodes {
		testkit.Eventually(t, "view of the new hub", func() bool { return n.s.View().Hub != old })
		if n.end.Counters.BytesSent.Load()-sent[n] > 150*crowdSize {
			witnesses++
		}
	}
	if witnesses == 0 || witnesses > crowdSize/3 {
		t.Errorf("%d of %d nodes have sent their view", witnesses, crowdSize)
	}
}

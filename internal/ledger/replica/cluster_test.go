package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// cluster starts three servers that are one.
func cluster(t testing.TB, tier broker.Tier) []*broker.Server {
	t.Helper()
	routes := testkit.FreeAddrs(t, 3)
	var servers []*broker.Server
	for i, route := range routes {
		servers = append(servers, server(t, broker.ServerConfig{
			Listen: "127.0.0.1:0", Token: "secret", Tier: tier, Dir: t.TempDir(), Logger: quiet(),
			Cluster: &broker.Cluster{Server: fmt.Sprint("hub", i), Listen: route, Routes: routes},
		}))
	}
	return servers
}

// The first writer is the hub whose server leads the log, however patient the hubs are.
func TestCluster_WriterIsAtTheLeader(t *testing.T) {
	t.Parallel()
	servers := cluster(t, broker.Memory)
	var leaders [3]atomic.Bool // the server has led the log when its hub asked
	var nodes [3]*node
	for i, s := range servers {
		leads := func() bool {
			yes := s.Leads("test")
			leaders[i].CompareAndSwap(false, yes)
			return yes
		}
		nodes[i] = start(t, broker.ConnConfig{Server: s}, Config{Hub: fmt.Sprint("hub", i), Replicas: 3, Memory: true, Patience: time.Hour, LeadsLog: leads})
	}

	testkit.Eventually(t, "somebody is the writer", func() bool { return slices.ContainsFunc(nodes[:], (*node).Writer) })
	for i, n := range nodes {
		if n.Writer() && !leaders[i].Load() {
			t.Errorf("hub %d is the writer, and its server does not lead the log", i)
		}
	}
}

// A hub is lost with its server: another writes, and nothing acknowledged is lost.
func TestCluster_HubIsLost(t *testing.T) {
	t.Parallel()
	servers := cluster(t, broker.Sync)
	nodes := make([]*node, 3)
	for i, s := range servers {
		nodes[i] = start(t, broker.ConnConfig{Server: s}, Config{Hub: fmt.Sprint("hub", i), Replicas: 3})
	}
	var w int
	testkit.Eventually(t, "somebody is the writer", func() bool {
		for w = range nodes {
			if nodes[w].Writer() {
				return true
			}
		}
		return false
	})
	const before = 500
	for i := range before {
		if err := nodes[w].Submit(fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range before {
		nodes[w].wantTold(t, fmt.Sprint(i))
	}
	if st := nodes[w].Stats(); st.Replicas != 3 {
		t.Fatalf("%+v", st)
	}
	lost := make(chan struct{})
	began := time.Now()
	go func() { // the test waits for lost
		defer close(lost)
		nodes[w].conn.Close() // first: it says no word of it
		servers[w].Close()
		nodes[w].Close()
	}()
	var next int
	testkit.Eventually(t, "another is the writer", func() bool {
		for next = range nodes {
			if next != w && nodes[next].Writer() {
				return true
			}
		}
		return false
	})

	// Both standbys may take over, one right after the other. The first then drops what it has not
	// released, and the entry must be submitted to the second.
	const entry = "first of the next"
	want := before + 1
	submitErr := nodes[next].Submit([]byte(entry))
	testkit.Eventually(t, "the new writer answers or is replaced", func() bool {
		return len(nodes[next].told) > 0 || !nodes[next].Writer() && nodes[3-w-next].Writer()
	})
	if len(nodes[next].told) > 0 {
		nodes[next].wantTold(t, entry)
	} else {
		t.Logf("the new writer was replaced; its Submit returned %v", submitErr)
		next = 3 - w - next
		nodes[next].put(t, "first of the last")
		if got, _ := nodes[next].state.all(); len(got) > before && got[before] == entry {
			want++ // stored, though never released
		}
	}
	t.Logf("first answer of another after %v", time.Since(began))
	<-lost
	other := nodes[3-w-next]
	equal(t, nodes[next], other)
	if got, _ := other.state.all(); len(got) != want {
		t.Fatalf("%d entries", len(got))
	}
}

// A log that is full takes nothing, says so, and keeps what it has.
func TestFull(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	n := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true, MaxBytes: 100 << 10})
	n.put(t, "kept")
	big := make([]byte, 30<<10)
	n.put(t, string(big)) // in a round of its own: one with four such entries would not fit
	testkit.Eventually(t, "the log is full", func() bool { return errors.Is(n.Submit(big), ErrStorage) })
	if st := n.Stats(); st.Trouble == "" {
		t.Fatalf("%+v", st)
	}
	b := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "b", MaxBytes: 100 << 10, Patience: time.Hour})
	if got, _ := b.state.all(); len(got) < 2 || got[0] != "kept" {
		t.Fatalf("%d entries", len(got))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	n.Leave(ctx)
}

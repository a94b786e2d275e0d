package hub_test

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// counter is a node's handle for a counter of the hub's ledger.
func counter(t *testing.T, url, prefix string, ttl time.Duration) (*ledger.Client, func() (uint64, error)) {
	t.Helper()
	ready := make(chan struct{})
	var c *ledger.Client
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: url, Logger: quiet(), OnUp: func() { <-ready; c.Reconnected() }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	c = ledger.New(ledger.Config{Conn: conn, Prefix: prefix, Name: "n", TTL: ttl, Logger: quiet()})
	close(ready)
	t.Cleanup(c.Close)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	return c, func() (uint64, error) {
		a, err := o.Do(within(t), proto.Op{Verb: proto.VerbCounterAdd, A: 1}, false)
		return a.Num, err
	}
}

func TestLedger_OnDiskSurvivesTheHub(t *testing.T) {
	t.Parallel()
	dir, addr := t.TempDir(), testkit.FreeAddrs(t, 1)[0]
	h := startHub(t, hub.Config{Listen: addr, Dir: dir})
	c, add := counter(t, h.URL(), h.Prefix(), testkit.TTL)
	for want := range uint64(100) {
		if n, err := add(); err != nil || n != want+1 {
			t.Fatal(n, err)
		}
	}
	session, _ := c.Session()
	if _, err := hub.Start(within(t), hub.Config{Listen: "127.0.0.1:0", Dir: dir, Logger: quiet()}); err == nil {
		t.Fatal("two hubs keep their ledgers in one directory")
	}
	h.Close()
	startHub(t, hub.Config{Listen: addr, Dir: dir})
	if n, err := add(); err != nil || n != 101 {
		t.Fatal(n, err)
	}
	if now, ok := c.Session(); !ok || now != session {
		t.Fatal("the session did not outlive the hub's restart")
	}
}

func TestLedger_InMemoryEndsWithTheHub(t *testing.T) {
	t.Parallel()
	addr := testkit.FreeAddrs(t, 1)[0]
	h := startHub(t, hub.Config{Listen: addr})
	c, add := counter(t, h.URL(), h.Prefix(), testkit.TTL)
	if n, err := add(); err != nil || n != 1 {
		t.Fatal(n, err)
	}
	session, _ := c.Session()
	h.Close()
	startHub(t, hub.Config{Listen: addr})
	n, err := add()
	if errors.Is(err, ledger.ErrLost) { // unknown; the next one is in a new session
		n, err = add()
	}
	if err != nil || n != 1 {
		t.Fatal(n, err)
	}
	if now, ok := c.Session(); !ok || now == session {
		t.Fatal("the session outlived the ledger that it was in")
	}
}

func TestLedger_ASessionRenewsByItself(t *testing.T) {
	t.Parallel()
	const lease = 2 * testkit.ShortTTL
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0"})
	c, add := counter(t, h.URL(), h.Prefix(), lease)
	if _, err := add(); err != nil {
		t.Fatal(err)
	}
	before, _ := c.Session()
	end := time.Now().Add(lease * 5 / 4)
	testkit.Eventually(t, "the idle session has outlived its first lease", func() bool {
		outlived := time.Now().After(end)
		if !c.LeaseValid(before) {
			t.Fatal("it lapsed while the hub was there")
		}
		return outlived
	})
}

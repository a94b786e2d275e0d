package hub_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// The ledger is written anew, as a snapshot, and its log cut short, while it is used; then the writer is killed, and each hub in turn reads what is left.
func TestChaos_Snapshot(t *testing.T) {
	if *chaos == 1 {
		t.Skip("it writes 225 MB for each round; run it with:", testkit.Command(t), "-chaos 2")
	}
	t.Parallel()
	d := startDay(t, geartest.Hubs{Disk: true}, false)
	d.more(20)
	n, err := distgear.Join(within(t), distgear.Config{Name: "filler", Hub: d.hubs.URLs(), TTL: testkit.TTL, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(within(t)) })
	m := shared.NewMap[int, []byte](n, "large")
	large := make([]byte, 500_000)
	fill := func() {
		for i := range 150 { // 75 MB; it is written anew after 64
			large[0] = byte(i)
			if err := m.Store(within(t), i%10, large); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range *chaos {
		fill()
		w := d.hubs.Writer()
		d.hubs.Kill(w)
		d.more(20)
		d.hubs.Start(w)
		d.more(20)
		for i := range 10 {
			if v, ok, err := m.Load(within(t), i); len(v) != len(large) || !ok || err != nil || v[0] != byte(140+i) {
				t.Fatalf("%d: %d bytes, %v, %v", i, len(v), ok, err)
			}
		}
	}
	nc, err := nats.Connect(d.hubs.URLs())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the log was cut short", func() bool {
		s, err := askForLog(js)
		return err == nil && s.CachedInfo().State.FirstSeq > 100
	})
	d.end()
}

// slowOpening is a log handler that holds a hub up while it opens its ledger, as a log of some gigabytes does.
type slowOpening time.Duration

func (slowOpening) Enabled(context.Context, slog.Level) bool { return true }
func (s slowOpening) WithAttrs([]slog.Attr) slog.Handler     { return s }
func (s slowOpening) WithGroup(string) slog.Handler          { return s }
func (s slowOpening) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "this hub is the writer" { // the ledger says so before it is open
		testkit.Elapse(time.Duration(s))
	}
	return nil
}

// TestLedger_SlowStartEndsNoSession: the sessions of nodes, and so their locks, outlive a start of the only hub that takes longer than
// a lease.
func TestLedger_SlowStartEndsNoSession(t *testing.T) {
	t.Parallel()
	const lease = 2 * testkit.ShortTTL
	dir, addr := t.TempDir(), testkit.FreeAddrs(t, 1)[0]
	h := startHub(t, hub.Config{Listen: addr, Dir: dir})
	c, add := counter(t, h.URL(), h.Prefix(), lease)
	if _, err := add(); err != nil {
		t.Fatal(err)
	}
	session, _ := c.Session()

	h.Close()
	startHub(t, hub.Config{Listen: addr, Dir: dir, Logger: slog.New(slowOpening(lease * 5 / 4))})
	if now, ok := c.Session(); !ok || now != session {
		t.Fatal("the session has ended while the hub started")
	}
	if n, err := add(); err != nil || n != 2 {
		t.Fatal(n, err)
	}
	if now, ok := c.Session(); !ok || now != session {
		t.Fatal("the session has ended since the hub started")
	}
}

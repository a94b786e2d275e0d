//go:build linux || darwin

package hub_test

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// TestDiskFull_LocksAreKept: a disk that is full for longer than a session lasts takes no lock from a node that is well: nobody else can
// be given it meanwhile.
func TestDiskFull_LocksAreKept(t *testing.T) {
	testkit.Long(t, "it runs for seconds on the real clock")
	t.Parallel()
	const ttl = testkit.ShortTTL / 2 // the lock depends on the session, which lasts three times as long
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "small hub", Count: 1, Disk: true, TTL: ttl})
	n, err := distgear.Join(t.Context(), distgear.Config{Name: "a", Hub: hubs.URLs(), TTL: ttl, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(context.Background()) })
	lease, err := shared.NewMutex(n, "held").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m := shared.NewMap[int, []byte](n, "m")
	store := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return m.Store(ctx, 1, make([]byte, 20_000))
	}
	if err := store(testkit.Patience); err != nil {
		t.Fatal(err)
	}

	signalTo(t, hubs, syscall.SIGUSR1)
	testkit.Eventually(t, "the hub says that its disk is full", func() bool {
		return store(ttl) != nil && strings.Contains(hubs.Process(0).Output(), "is the disk full?")
	})
	for full := time.Now(); time.Since(full) < 9*ttl; { // three times as long as a session
		if store(ttl) == nil {
			t.Fatal("there is room")
		}
		select {
		case <-time.After(ttl / 10): // what is refused is refused at once
		case <-lease.Lost():
			t.Fatalf("the lock is lost %v after the disk was full", time.Since(full).Round(ttl))
		}
	}
	signalTo(t, hubs, syscall.SIGUSR2)
	testkit.Eventually(t, "it goes on", func() bool { return store(time.Second) == nil })
	select {
	case <-lease.Lost():
		t.Error("the lock is lost when there is room again")
	default:
	}
}

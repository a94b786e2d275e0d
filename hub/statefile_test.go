//go:build linux || darwin

package hub_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// pagingRole is smallRole for a hub that keeps all entries of maps on disk.
func pagingRole(ctx context.Context, args []string) error {
	var cfg hub.Config
	if err := json.Unmarshal([]byte(args[0]), &cfg); err != nil {
		return err
	}
	cfg.MemoryBudget = 1
	config, err := json.Marshal(cfg)
	if err != nil {
		return err
	}
	return smallRole(ctx, []string{string(config)})
}

// pagedValue has 400 kB: a dozen of them reach the file, and 170 cause a snapshot.
func pagedValue(key int) string { return strings.Repeat(fmt.Sprintf("%8d", key), 50_000) }

func fillPaged(t *testing.T, n *distgear.Node, from, to int) {
	t.Helper()
	for key := from; key < to; key++ {
		if err := shared.NewMap[int, string](n, "paged").Store(within(t), key, pagedValue(key)); err != nil {
			t.Fatal(err)
		}
	}
}

func checkPaged(t *testing.T, n *distgear.Node, entries int) {
	t.Helper()
	seen := 0
	for e, err := range shared.NewMap[int, string](n, "paged").All(t.Context()) {
		if seen++; err != nil || e.Value != pagedValue(e.Key) {
			t.Fatalf("entry %d is wrong: %v", e.Key, err)
		}
	}
	if seen != entries {
		t.Fatalf("%d entries, want %d", seen, entries)
	}
}

func TestMapOnDisk_KillAndBackup(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	t.Parallel()
	entries := testkit.Sized(20, 180)
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "paging hub", Count: 1, Disk: true, TTL: testkit.TTL})
	n := joinHub(t, hubs.URLs())
	fillPaged(t, n, 0, entries)

	hubs.Kill(0)
	hubs.Start(0)
	checkPaged(t, n, entries)
	testkit.Eventually(t, "the hub says that it reads the map from disk", func() (ok bool) {
		checkPaged(t, n, entries) // keeps the rate above zero
		for o, err := range shared.Objects(within(t), n, "paged") {
			ok = err == nil && o.InMemory == 0 && o.OnDisk >= int64(entries*len(pagedValue(0))) && o.DiskReads > 0 && o.DiskReadsPerSecond > 0
		}
		return ok
	})

	dir := filepath.Join(t.TempDir(), "backup")
	if err := hub.Backup(t.Context(), dir, hub.BackupConfig{URLs: hubs.URLs(), Logger: quiet()}); err != nil {
		t.Fatal(err)
	}
	checkPaged(t, joinHub(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL()), entries)
}

// A hub that joins late fills a file of its own, and serves from it.
func TestMapOnDisk_LateHub(t *testing.T) {
	t.Parallel()
	entries, url := 20, startLogServer(t)
	first := startHub(t, hub.Config{URLs: url, Name: "first"})
	n := joinHub(t, url)
	fillPaged(t, n, 0, entries)

	startHub(t, hub.Config{URLs: url, Name: "late", Dir: t.TempDir(), MemoryBudget: 1})
	first.Close()
	checkPaged(t, n, entries)
}

// A hub whose file cannot be written stops, and goes on with everything when it can.
func TestMapOnDisk_FileCannotBeWritten(t *testing.T) {
	t.Parallel()
	url, dir := startLogServer(t), filepath.Join(t.TempDir(), "state")
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // no file can be created below a file
		t.Fatal(err)
	}
	blocked := startHub(t, hub.Config{URLs: url, Name: "blocked", Dir: dir, MemoryBudget: 1})
	n := joinHub(t, url)
	other := startHub(t, hub.Config{URLs: url, Name: "other"})

	fillPaged(t, n, 0, 20)
	testkit.Eventually(t, "the other hub writes", func() bool { return other.Writer() && !blocked.Writer() })

	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	other.Close()
	fillPaged(t, n, 20, 22)
	checkPaged(t, n, 22)
}

// startLogServer starts a NATS server that keeps the log for hubs, and returns its URL.
func startLogServer(t *testing.T) string {
	t.Helper()
	server, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.File, Dir: t.TempDir(), Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	return server.URL()
}

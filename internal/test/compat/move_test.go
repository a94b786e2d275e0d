package compat

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A directory from before there were records goes from one hub to three and back. It has a snapshot,
// a large value and the stores of programs, and all of it arrives.
func TestStored_MovesToThreeAndBack(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	quiet, root := slog.New(slog.DiscardHandler), t.TempDir()
	single, three, backup := t.TempDir(), filepath.Join(root, "three"), filepath.Join(root, "backup")
	Unpack(t, "testdata/format-5.tgz", single)

	names := []string{"h1", "h2", "h3"}
	if _, err := hub.Restore(t.Context(), single, three, hub.RestoreConfig{Hubs: names, Logger: quiet}); err != nil {
		t.Fatal(err)
	}

	// The hubs stop with the subtest. The one through which Restore has written stays away.
	t.Run("three", func(t *testing.T) {
		routes := testkit.FreeAddrs(t, 3)
		hubs, errs := make([]*hub.Hub, 3), make([]error, 3)
		var starting sync.WaitGroup
		for i := 1; i < 3; i++ {
			starting.Go(func() {
				cfg := hub.Config{Name: names[i], Dir: filepath.Join(three, names[i]), Listen: "127.0.0.1:0", Route: routes[i], Peers: routes, TTL: testkit.TTL, Logger: quiet}
				if hubs[i], errs[i] = hub.Start(t.Context(), cfg); errs[i] == nil {
					t.Cleanup(hubs[i].Close)
				}
			})
		}
		starting.Wait()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		if err := hub.Backup(t.Context(), backup, hub.BackupConfig{URLs: hubs[1].URL(), Logger: quiet}); err != nil {
			t.Fatal(err)
		}
	})
	if t.Failed() {
		return
	}

	checkStoredPrograms(t, backup, 5)
	w := open(t, backup, false)
	checkStores(t, w.node, 2)
	checkSpace(t, w.node, "space in the snapshot")
	checkSpace(t, w.node, "space in the log")
	check(t, w)
}

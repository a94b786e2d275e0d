package compat

import (
	"errors"
	"path/filepath"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// The first node finds the highest level, and a log that has nothing of the earlier release after its last snapshot.
func TestConverted_BeforeTheFirstNode(t *testing.T) {
	t.Parallel()
	const archive = "testdata/format-5.tgz"
	checkConverted := func(t *testing.T, cfg distgear.Config) {
		cfg.Logger = testcluster.Quiet()
		n := testcluster.Join(t, cfg)
		must.Equal(t, "the node knows the level", nodeapi.Of(n).HasLevel(proto.MaxLevel), true)

		health, err := shared.Doctor(t.Context(), n)
		must.OK(t, err)
		if l := health.Ledger; l.Snapshot < 0 || l.LogBytes > 16<<10 {
			t.Errorf("%d bytes follow the last snapshot, of %v ago", l.LogBytes, l.Snapshot)
		}
	}

	t.Run("Config.Dir", func(t *testing.T) {
		dir := t.TempDir()
		Unpack(t, archive, dir)
		checkConverted(t, distgear.Config{Dir: dir})
	})

	t.Run("three hubs", func(t *testing.T) {
		testkit.Long(t, "it waits for an election among three hubs")
		single, three, names := t.TempDir(), filepath.Join(t.TempDir(), "three"), []string{"h1", "h2", "h3"}
		Unpack(t, archive, single)
		_, err := hub.Restore(t.Context(), single, three, hub.RestoreConfig{Hubs: names, Logger: testcluster.Quiet()})
		must.OK(t, err)

		routes := testkit.FreeAddrs(t, 3)
		hubs, errs := make([]*hub.Hub, 3), make([]error, 3)
		var starting sync.WaitGroup
		for i, name := range names {
			starting.Go(func() {
				cfg := hub.Config{Name: name, Dir: filepath.Join(three, name), Listen: "127.0.0.1:0", Route: routes[i], Peers: routes, Logger: testcluster.Quiet()}
				if hubs[i], errs[i] = hub.Start(t.Context(), cfg); errs[i] == nil {
					t.Cleanup(hubs[i].Close)
				}
			})
		}
		starting.Wait()
		must.OK(t, errors.Join(errs...))
		checkConverted(t, distgear.Config{Hub: hubs[0].URL()})
	})
}

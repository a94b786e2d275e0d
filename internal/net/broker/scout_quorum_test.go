package broker

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestScout_DoesNotLowerTheQuorum(t *testing.T) {
	t.Parallel()
	routes := testkit.FreeAddrs(t, 3)
	var servers []*Server
	for i, start := range []func(ServerConfig) (*Server, error){StartScout, StartServer, StartServer} {
		s, err := start(ServerConfig{
			Listen: "127.0.0.1:0", Tier: File, CallerSyncs: true, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
			Cluster: &Cluster{Name: "c", Server: fmt.Sprint("h", i), Listen: routes[i], Routes: routes},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		servers = append(servers, s)
	}
	if servers[0].nats.JetStreamEnabled() {
		t.Fatal("the scout has a store")
	}

	empty := servers[1:]
	testkit.Eventually(t, "all are connected", func() bool { return empty[0].Neighbours() == 2 && empty[1].Neighbours() == 2 })
	testkit.Elapse(2500 * time.Millisecond) // NATS reconsiders the number of voters once a second

	for _, s := range empty {
		info, err := s.nats.Jsz(nil)
		if err != nil {
			t.Fatal(err)
		}
		if info.Meta.Size != 3 || info.Meta.Leader != "" {
			t.Errorf("an empty server counts %d voters, and follows %q", info.Meta.Size, info.Meta.Leader)
		}
	}
}

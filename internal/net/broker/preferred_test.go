package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// The log's first leader and another server lose their directories soon after its creation.
func TestLog_EmptyPreferredLeaderIsNotElected(t *testing.T) {
	testkit.Long(t, "it waits for elections among three servers")
	t.Parallel()
	routes, servers := testkit.FreeAddrs(t, 3), make([]*Server, 3)
	startEmpty := func(i int) {
		s, err := StartServer(ServerConfig{
			Listen: "127.0.0.1:0", Tier: File, CallerSyncs: true, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
			Cluster: &Cluster{Name: "c", Server: fmt.Sprint("h", i), Listen: routes[i], Routes: routes},
		})
		if err != nil {
			t.Fatal(err)
		}
		servers[i] = s
		t.Cleanup(func() {
			if servers[i] == s {
				s.Close()
			}
		})
	}
	allHaveTheRecords := func() bool {
		return !slices.ContainsFunc(servers, func(s *Server) bool {
			_, last, _ := s.OwnBounds("log")
			return last != 3 || !s.Full("log")
		})
	}

	for i := range servers {
		startEmpty(i)
	}
	c, err := Dial(t.Context(), ConnConfig{Server: servers[0]})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	l := openLog(t, c, LogConfig{Replicas: 3})
	for i, record := range []string{"a", "b", "c"} {
		testkit.Eventually(t, "a record is stored", func() bool {
			_ = appendAll(t, l, uint64(i), record) // an election may lose the record or its acknowledgement
			last, _ := l.Last(t.Context())
			return last > uint64(i)
		})
	}
	testkit.Eventually(t, "all servers have the records", allHaveTheRecords)
	c.Close()

	// A server that is elected to lead the cluster takes a snapshot, so the present leader survives if it can.
	survivor := slices.IndexFunc(servers, func(s *Server) bool { return s.nats.JetStreamIsLeader() && !s.Leads("log") })
	if survivor < 0 {
		survivor = slices.IndexFunc(servers, func(s *Server) bool { return !s.Leads("log") })
	}
	lost := []int{(survivor + 1) % 3, (survivor + 2) % 3}
	for _, i := range lost {
		servers[i].Close()
		servers[i] = nil
	}
	for _, i := range lost {
		startEmpty(i)
	}
	testkit.Eventually(t, "the empty servers have got the records", allHaveTheRecords)
}

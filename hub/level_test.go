package hub_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// twoOfThree starts two hubs of three, and returns the configuration of the third. Until stopServer
// is called, a bare server has its place, since it takes three to create the log.
func twoOfThree(t *testing.T) (urls string, third hub.Config, stopServer func()) {
	routes := testkit.FreeAddrs(t, 3)
	server, err := broker.StartServer(broker.ServerConfig{
		Listen: "127.0.0.1:0", Tier: broker.Memory, Logger: quiet(),
		Cluster: &broker.Cluster{Name: "default", Server: "h3", Listen: routes[2], Routes: routes},
	})
	succeed(t, err)
	stopServer = sync.OnceFunc(server.Close)
	t.Cleanup(stopServer)

	config := func(i int) hub.Config {
		return hub.Config{Listen: "127.0.0.1:0", Name: fmt.Sprint("h", i+1), Route: routes[i], Peers: routes, TTL: testkit.TTL, Logger: quiet()}
	}

	var hubs [2]*hub.Hub
	var errs [2]error
	var started sync.WaitGroup
	for i := range hubs {
		started.Go(func() {
			if hubs[i], errs[i] = hub.Start(within(t), config(i)); errs[i] == nil {
				t.Cleanup(hubs[i].Close)
			}
		})
	}
	started.Wait()
	succeed(t, errs[:]...)
	return hubs[0].URL() + "," + hubs[1].URL(), config(2), stopServer
}

// beatAsFirstRelease sends the beats of a standby of the first release, until stop is called.
func beatAsFirstRelease(t *testing.T, urls, name string) (stop func()) {
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: urls, Logger: quiet()})
	succeed(t, err)
	beat := slices.Concat([]byte{'D', 'B', 1, 0}, make([]byte, 24), []byte(name))

	ctx, cancel := context.WithCancel(t.Context())
	var beating sync.WaitGroup
	beating.Go(func() {
		defer conn.Close()
		for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
			_ = conn.Publish(hub.Prefix("default")+".log.beat", beat)
		}
	})
	stop = func() { cancel(); beating.Wait() }
	t.Cleanup(stop)
	return stop
}

func awaitLedger(t *testing.T, n *distgear.Node, what string, ok func(shared.LedgerInfo) bool) (health shared.Health) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		var err error
		health, err = shared.Doctor(t.Context(), n)
		return err == nil && ok(health.Ledger)
	})
	return health
}

func TestLevel_RefusedUntilAllHubsKnowIt(t *testing.T) {
	t.Parallel()
	urls, third, stopServer := twoOfThree(t)
	stopOldHub := beatAsFirstRelease(t, urls, third.Name)
	n := joinHub(t, urls)
	health := awaitLedger(t, n, "hub of level 1", func(l shared.LedgerInfo) bool { return l.HubLevels["h3"] == 1 })
	if !slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "level" && strings.Contains(f.Do, "upgrade hub h3") }) {
		t.Errorf("doctor finds %+v", health.Findings)
	}

	counter, jobs := shared.NewCounter(n, "c"), space.New[int](n, "jobs")
	useFeatures := func() []error {
		_, err := jobs.Write(within(t), 1)
		return []error{err, shared.Commit(within(t), n, counter.ThenAdd(1))}
	}
	for _, err := range slices.Concat(useFeatures(), useFeatures()) {
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "upgrade hub h3 first") {
			t.Errorf("beside a hub of level 1: %v", err)
		}
	}
	if got, err := counter.Add(within(t), 10); got != 10 || err != nil {
		t.Errorf("after the refused transactions the counter is %d: %v", got, err)
	}

	stopOldHub()
	stopServer()
	startHub(t, third)
	awaitLedger(t, n, "highest level", func(l shared.LedgerInfo) bool { return l.Level == int(proto.MaxLevel) })
	succeed(t, useFeatures()...)
}

func TestLevel_TwoOfThreeHubsAreEnough(t *testing.T) {
	t.Parallel()
	urls, _, stopServer := twoOfThree(t)
	stopServer()
	n := joinHub(t, urls)
	succeed(t, shared.Commit(within(t), n, shared.NewCounter(n, "c").ThenAdd(1)))

	// The level does not rise further without the third hub. The snapshot keeps one of level 1 away.
	awaitLedger(t, n, "snapshot at level 2", func(l shared.LedgerInfo) bool { return l.Level == 2 && l.Snapshot >= 0 })
}

func TestLevel_NeverFalls(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), Logger: quiet()}
	for _, step := range []struct{ limit, want int }{{2, 2}, {2, 2}, {0, int(proto.MaxLevel)}} {
		cfg.MaxLevel = step.limit
		h := startHub(t, cfg)
		n := joinHub(t, h.URL())
		awaitLedger(t, n, fmt.Sprint("level ", step.want), func(l shared.LedgerInfo) bool { return l.Level == step.want })
		succeed(t, n.Leave(within(t)))
		h.Close()
	}

	for limit, want := range map[int]string{2: fmt.Sprint("the cluster is at feature level ", int(proto.MaxLevel)), 1: "MaxLevel 1 is not between 2 and"} {
		cfg.MaxLevel = limit
		h, err := hub.Start(within(t), cfg)
		if err == nil {
			h.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("start with MaxLevel %d: %v", limit, err)
		}
	}
}

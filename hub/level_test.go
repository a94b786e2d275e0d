package hub_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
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

// beatAtMinLevel sends the beats of a standby that understands only proto.MinLevel, until stop is called.
func beatAtMinLevel(t *testing.T, urls, name string) (stop func()) {
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: urls, Logger: quiet()})
	succeed(t, err)
	beat := slices.Concat([]byte{'D', 'B', 1, byte(proto.MinLevel) << 2}, make([]byte, 24), []byte(name))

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

func TestLevel_RisesWhenAllHubsKnowIt(t *testing.T) {
	t.Parallel()
	urls, third, stopServer := twoOfThree(t)
	stopOldHub := beatAtMinLevel(t, urls, third.Name)
	n := joinHub(t, urls)
	health := awaitLedger(t, n, "the older hub", func(l shared.LedgerInfo) bool { return l.HubLevels["h3"] == int(proto.MinLevel) })
	if !slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "level" && strings.Contains(f.Do, "upgrade hub h3") }) {
		t.Errorf("doctor finds %+v", health.Findings)
	}
	if health.Ledger.Level != int(proto.MinLevel) {
		t.Errorf("beside the older hub, the level is %d", health.Ledger.Level)
	}

	stopOldHub()
	stopServer()
	startHub(t, third)
	awaitLedger(t, n, "highest level", func(l shared.LedgerInfo) bool { return l.Level == int(proto.MaxLevel) })
}

// A node of 0.5.0 or earlier states its level in its beats, and not when it joins.
func TestLevel_HubRefusesOlderNodes(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: testkit.TTL})
	const remedy = "it is below feature level 11: build it with release 0.5.0"

	cfg := newNode(t, h.URL(), "stating").config()
	cfg.Level = uint8(proto.MinLevel - 1)
	if _, err := membership.Open(within(t), cfg); err == nil || !strings.Contains(err.Error(), remedy) {
		t.Errorf("a node that states its level: %v", err)
	}

	for _, level := range []proto.Level{0, proto.MinLevel - 1, proto.MinLevel} {
		n := newNode(t, h.URL(), fmt.Sprint("level", level))
		ask := func(kind string, request, reply any) {
			in, err := json.Marshal(request)
			succeed(t, err)
			reports := make(reportChan, 1)
			_, err = n.end.StartAtHub(&wire.Command{Kind: kind, Input: in}, testkit.Patience, reports)
			succeed(t, err)
			succeed(t, json.Unmarshal(testkit.Receive(t, kind, reports), reply))
		}

		life := uint64(n.end.ID())
		join := membership.JoinRequest{Request: members.Request{Name: n.name, Life: life}, Protocol: membership.Protocol, Prefix: h.Prefix()}
		var joined, again membership.JoinReply
		var beat membership.BeatReply
		ask(membership.KindJoin, join, &joined)
		ask(membership.KindBeat, membership.BeatRequest{Life: life, Incarnation: joined.Member.Incarnation, Level: uint8(level)}, &beat)
		ask(membership.KindJoin, join, &again)

		isOld := level < proto.MinLevel
		if joined.Member.State != members.Joining || (beat.State == members.Alive) == isOld ||
			strings.Contains(beat.Reason, remedy) != isOld || strings.Contains(again.Refused, remedy) != isOld {
			t.Errorf("level %d: join %+v, beat %+v, second join %+v", level, joined, beat, again)
		}
	}
}

// A node that has outlived the upgrade of its hub still has its session with the ledger when it is refused.
func TestLevel_RefusedNodeLosesItsSession(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: testkit.TTL})
	n := newNode(t, h.URL(), "old")
	client := ledger.New(ledger.Config{Conn: n.conn, Prefix: h.Prefix(), Name: n.name, TTL: testkit.ShortTTL, Logger: quiet()})
	t.Cleanup(client.Close)
	counter := client.Object(proto.KindCounter, "c", 0, nil)
	first, err := counter.Open(within(t))
	succeed(t, err)

	cfg := n.config()
	cfg.Level = 0
	if _, err := membership.Open(within(t), cfg); err == nil {
		t.Fatal("the hub has admitted the node")
	}
	testkit.Eventually(t, "the end of the session", func() bool { return client.Loss().Session == first })

	brief, cancel := context.WithTimeout(t.Context(), testkit.ShortTTL/2)
	defer cancel()
	if _, err := counter.Open(brief); err == nil {
		t.Error("the node has opened another session")
	}

	upgraded, err := distgear.Join(within(t), distgear.Config{Hub: h.URL(), Name: "old", Logger: quiet()})
	succeed(t, err)
	succeed(t, errors.Join(shared.NewCounter(upgraded, "c").Store(within(t), 1), upgraded.Leave(within(t))))
}

// reportChan receives the payload of a report.
type reportChan chan []byte

func (c reportChan) Report(r wire.Report) { c <- slices.Clone(r.Payload) }

func TestLevel_TwoOfThreeHubsAreEnough(t *testing.T) {
	t.Parallel()
	urls, _, stopServer := twoOfThree(t)
	stopServer()
	n := joinHub(t, urls)
	succeed(t, shared.Commit(within(t), n, shared.NewCounter(n, "c").ThenAdd(1)))

	// The level does not rise further without the third hub.
	awaitLedger(t, n, "lowest level", func(l shared.LedgerInfo) bool { return l.Level == int(proto.MinLevel) })
}

func TestLevel_NeverFalls(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), Logger: quiet()}
	for _, step := range []struct{ limit, want int }{{11, 11}, {11, 11}, {0, int(proto.MaxLevel)}} {
		cfg.MaxLevel = step.limit
		h := startHub(t, cfg)
		n := joinHub(t, h.URL())
		awaitLedger(t, n, fmt.Sprint("level ", step.want), func(l shared.LedgerInfo) bool { return l.Level == step.want })
		succeed(t, n.Leave(within(t)))
		h.Close()
	}

	for limit, want := range map[int]string{11: fmt.Sprint("the cluster is at feature level ", int(proto.MaxLevel)), 10: "MaxLevel 10 is not between 11 and"} {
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

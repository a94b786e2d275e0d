package hub_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(testkit.Sized(12, 8))
	geartest.Main(m, roles)
}

// Hubs have testkit.TTL, unless their test loses a node or waits for its beats.
//
// steadyTTL is for such a test if the other nodes must not even become suspect, or must reconnect
// to a hub meanwhile.
const steadyTTL = 2 * testkit.ShortTTL

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func startHub(t testing.TB, cfg hub.Config) *hub.Hub {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = quiet()
	}
	if cfg.TTL == 0 {
		cfg.TTL = testkit.TTL
	}
	if cfg.Dir == "" {
		cfg.Dir = hub.InMemory
	}
	h, err := hub.Start(within(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

// startNATS is a server that outlives hubs.
func startNATS(t testing.TB) *broker.Server {
	t.Helper()
	s, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// node is what the root package will be: an endpoint that serves, with a
// session.
type node struct {
	t     testing.TB
	name  string
	conn  *broker.Conn
	pool  *runner.Pool
	end   *transport.Endpoint
	s     *membership.Session
	serve func(*transport.Inbound)
	down  sync.Once

	lapses, renews atomic.Int32
	mu             sync.Mutex
	seen           []members.Member
	kinds          []string
}

func newNode(t testing.TB, url, name string, kinds ...string) *node {
	t.Helper()
	n := &node{t: t, name: name, kinds: kinds, pool: runner.New()}
	var err error
	n.conn, err = broker.Dial(within(t), broker.ConnConfig{URLs: url, Name: name, Logger: quiet(), OnUp: func() {
		n.mu.Lock()
		e := n.end
		n.mu.Unlock()
		if e != nil {
			e.Reconnected()
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	e, err := transport.Open(transport.Config{
		ID: transport.NewID(time.Now()), Name: name, Prefix: hub.Prefix("default"), Conn: n.conn, Runner: n.pool, Logger: quiet(),
		Serve: func(in *transport.Inbound) {
			if n.serve == nil {
				in.Reply(wire.Report{Outcome: wire.NeverRan})
				return
			}
			n.serve(in)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	n.end = e
	n.mu.Unlock()
	t.Cleanup(n.crash)
	return n
}

func (n *node) config() membership.Config {
	return membership.Config{
		Name: n.name, Version: "v1", Level: uint8(proto.MaxLevel), Labels: map[string]string{"zone": "a"},
		Endpoint: n.end, Conn: n.conn, Prefix: hub.Prefix("default"), Logger: quiet(),
		Kinds:    func() []string { n.mu.Lock(); defer n.mu.Unlock(); return n.kinds },
		Load:     func() members.Load { return members.Load{InFlight: len(n.name)} },
		OnChange: func(m *members.Member) { n.change(*m) },
		OnLapse:  func() { n.lapses.Add(1) },
		OnRenew:  func() { n.renews.Add(1) },
	}
}

func (n *node) change(m members.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seen = append(n.seen, m)
}

func (n *node) open(ctx context.Context) error {
	s, err := membership.Open(ctx, n.config())
	if err == nil {
		n.s = s
	}
	return err
}

// crash ends the node without a word.
func (n *node) crash() {
	n.down.Do(func() {
		if n.s != nil {
			n.s.Close()
		}
		n.end.Close()
		n.pool.Close()
		n.conn.Close()
	})
}

func join(t testing.TB, url, name string, kinds ...string) *node {
	t.Helper()
	n := newNode(t, url, name, kinds...)
	if err := n.open(within(t)); err != nil {
		t.Fatal(err)
	}
	return n
}

// until waits for a condition, and describes the node's view if it waits in vain.
func (n *node) until(what string, holds func() bool) {
	n.t.Helper()
	held := false
	defer func() {
		if !held {
			n.t.Logf("%s has the view %v, and has seen %q", n.name, n.s.View().Members, n.sequence())
		}
	}()

	testkit.Eventually(n.t, n.name+": "+what, holds)
	held = true
}

// sees waits until the node sees a member in a state.
func (n *node) sees(name string, state members.State) *members.Member {
	n.t.Helper()
	var m *members.Member
	n.until(fmt.Sprintf("%s %v", name, state), func() bool {
		m = n.s.View().Members[name]
		return m != nil && m.State == state
	})
	return m
}

func (n *node) history(name string) (states []members.State) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, m := range n.seen {
		if m.Name == name && (states == nil || states[len(states)-1] != m.State) {
			states = append(states, m.State)
		}
	}
	return states
}

func TestJoinSeeLeave(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0"})
	began := time.Now()
	a := join(t, h.URL(), "a", "deploy")
	b := join(t, h.URL(), "b", "deploy", "build")
	m := a.sees("b", members.Alive)
	if m.Labels["zone"] != "a" || m.Version != "v1" || m.Incarnation == 0 || m.Life != uint64(b.end.ID()) {
		t.Errorf("b is %+v", m)
	}
	if got := a.s.View().Handling("deploy"); len(got) != 2 || got[0].Name != "a" || got[1].Name != "b" {
		t.Errorf("deploy is handled by %v", got)
	}
	if !a.s.Valid(time.Now()) || a.s.Valid(time.Now().Add(testkit.TTL)) {
		t.Error("a fresh lease is valid for less than a time-to-live")
	}

	// The estimate errs by half a round trip at most, and every round trip so far lies within this test.
	now := time.Now()
	if d := now.Sub(a.s.HubTime(now)).Abs(); d > now.Sub(began)/2 {
		t.Errorf("the hub's time is off by %v on one machine", d)
	}
	b.mu.Lock()
	b.kinds = []string{"test"}
	b.mu.Unlock()
	if err := b.s.SetKinds(within(t)); err != nil {
		t.Fatal(err)
	}
	a.until("test on b", func() bool { return len(a.s.View().Handling("test")) == 1 })
	testkit.Eventually(t, "load of b at a", func() bool { return a.s.View().Members["b"].Load.InFlight == 1 })
	if err := b.s.Leave(within(t)); err != nil {
		t.Fatal(err)
	}
	if b.s.Valid(time.Now()) {
		t.Error("a lease that was given back is valid")
	}
	a.sees("b", members.Left)
	if got := a.s.LifeState(uint64(b.end.ID())); got != membership.LifeOver {
		t.Errorf("the life of b is %v", got)
	}
	if a.s.LifeState(12345) != membership.LifeUnknown || a.s.LifeState(uint64(a.end.ID())) != membership.LifeAlive {
		t.Error("states of other lives")
	}
	if err := b.s.Leave(within(t)); err != nil {
		t.Error(err)
	}
	if err := b.s.SetKinds(within(t)); !errors.Is(err, membership.ErrClosed) {
		t.Error(err)
	}
	if n := b.lapses.Load(); n != 0 {
		t.Errorf("leaving is no lapse, but there were %d", n)
	}
}

func TestCrash_IsLost(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: testkit.ShortTTL})
	a := join(t, h.URL(), "a")
	b := join(t, h.URL(), "b")
	a.sees("b", members.Alive)
	b.crash()
	a.sees("b", members.Lost)
	a.until("b suspect before it was lost", func() bool { return strings.HasSuffix(fmt.Sprint(a.history("b")), "suspect lost]") })
	// The next process of that name is another life.
	c := join(t, h.URL(), "b")
	if m := a.sees("b", members.Alive); m.Life != uint64(c.end.ID()) {
		t.Errorf("b is %+v", m)
	}
	if a.s.LifeState(uint64(b.end.ID())) != membership.LifeOver {
		t.Error("the old life of b is not over")
	}
}

func TestCrash_RestartAtOnceWaitsForTheName(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: testkit.ShortTTL})
	a := join(t, h.URL(), "a")
	b := join(t, h.URL(), "b")
	a.sees("b", members.Alive)
	b.crash()
	c := join(t, h.URL(), "b") // while the old one still counts as alive
	a.until("lost before the new one is alive", func() bool {
		return a.s.LifeState(uint64(b.end.ID())) == membership.LifeOver && a.s.LifeState(uint64(c.end.ID())) == membership.LifeAlive
	})
}

func TestName_TakenIsRefused(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: steadyTTL}) // the refusal waits for a beat of the name's owner
	join(t, h.URL(), "a")
	n := newNode(t, h.URL(), "a")
	err := n.open(within(t))
	refused, ok := errors.AsType[*membership.RefusedError](err)
	if !ok || !strings.Contains(refused.Reason, "another name") {
		t.Fatal(err)
	}
	n = newNode(t, h.URL(), "not a name")
	if err := n.open(within(t)); !errors.As(err, &refused) {
		t.Fatal(err)
	}
}

func TestOpen_ObeysItsContext(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	n := newNode(t, s.URL(), "a")
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := n.open(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no hub") {
		t.Fatal(err)
	}
}

func TestOpen_BeforeTheHub(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	n := newNode(t, s.URL(), "a")
	opened := make(chan error, 1)
	go func() { opened <- n.open(within(t)) }()
	startHub(t, hub.Config{URLs: s.URL()})
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
}

func TestInit_RunsOnAHandlerAndMayRefuse(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0"})
	a := newNode(t, h.URL(), "a", members.KindJoin)
	var b *node
	a.serve = func(in *transport.Inbound) {
		var m members.Member
		if in.Input[0] != 'j' || json.Unmarshal(in.Input[1:], &m) != nil {
			t.Errorf("input %q", in.Input)
		}
		if m.Name == "bad" {
			in.Reply(wire.Report{Outcome: wire.Dirty, Error: &wire.Error{Message: "no disk"}})
			return
		}
		if m.State != members.Joining || in.Kind != members.KindJoin {
			t.Errorf("%s of %+v", in.Kind, m)
		}
		// The init event commands the joining node: it serves already.
		rep, err := a.end.Do(in, transport.ID(m.Life), &wire.Command{Kind: "prepare"}, 0)
		if err != nil {
			rep = wire.Report{}
		}
		in.Reply(rep)
	}
	if err := a.open(within(t)); err != nil {
		t.Fatal(err)
	}
	var prepared atomic.Bool
	b = newNode(t, h.URL(), "b")
	b.serve = func(in *transport.Inbound) {
		prepared.Store(true)
		in.Reply(wire.Report{Outcome: wire.OK, Over: true})
	}
	if err := b.open(within(t)); err != nil {
		t.Fatal(err)
	}
	if !prepared.Load() {
		t.Error("b was admitted before its init event")
	}
	a.until("b joining and then alive", func() bool { return fmt.Sprint(a.history("b")) == "[joining alive]" })
	bad := newNode(t, h.URL(), "bad")
	err := bad.open(within(t))
	refused, ok := errors.AsType[*membership.RefusedError](err)
	if !ok || refused.Reason != "no disk" {
		t.Fatal(err)
	}
}

func TestInit_NextHandlerWhenOneIsLost(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: steadyTTL}) // a suspect handler would be passed over
	began := make(chan *node, 4)
	var handlers []*node
	for _, name := range []string{"h", "hh"} { // the second carries more load
		n := newNode(t, h.URL(), name, members.KindJoin)
		n.serve = func(in *transport.Inbound) {
			if m := string(in.Input); !strings.Contains(m, `"name":"x"`) {
				in.Reply(wire.Report{Outcome: wire.OK, Over: true})
				return
			}
			began <- n
			if n.name == "h" {
				<-in.Done() // it never ends by itself
			}
			in.Reply(wire.Report{Outcome: wire.OK, Over: true})
		}
		if err := n.open(within(t)); err != nil {
			t.Fatal(err)
		}
		handlers = append(handlers, n)
	}
	opened := make(chan error, 1)
	x := newNode(t, h.URL(), "x")
	go func() { opened <- x.open(within(t)) }()
	first := testkit.Receive(t, "the init event", began)
	if first != handlers[0] {
		t.Fatalf("the first handler is %s", first.name)
	}
	first.s.Close() // it beats no more
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	if second := testkit.Receive(t, "the second init event", began); second != handlers[1] {
		t.Fatalf("the second handler is %s", second.name)
	}
	first.end.CancelRunning(func(*transport.Inbound) bool { return true })
}

func TestLoss_IsToldToAHandler(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", TTL: testkit.ShortTTL})
	told := make(chan string, 8)
	var failed atomic.Bool
	for _, name := range []string{"a", "aa"} {
		n := newNode(t, h.URL(), name, members.KindLost)
		n.serve = func(in *transport.Inbound) {
			if failed.CompareAndSwap(false, true) { // the first one asked is too busy
				in.Reply(wire.Report{Outcome: wire.NeverRan})
				return
			}
			told <- in.Kind + string(in.Input)
			in.Reply(wire.Report{Outcome: wire.OK, Over: true})
		}
		if err := n.open(within(t)); err != nil {
			t.Fatal(err)
		}
	}
	b := join(t, h.URL(), "b")
	b.crash()
	if s := testkit.Receive(t, "the loss event", told); !strings.HasPrefix(s, "node.lostj{") || !strings.Contains(s, `"state":"lost"`) {
		t.Error(s)
	}
}

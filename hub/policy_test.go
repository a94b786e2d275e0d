package hub_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

const (
	workersToken = "the-token-of-the-workers"
	viewerToken  = "the-token-of-the-viewer"

	lastingRights = "hubs: {may: hub, certificate: hub}\nann: {may: join, certificate: ann}\nviewer: {may: look, token: " + viewerToken + "}\n"
	allRights     = lastingRights + "anybody: {may: join, certificate: anybody, nodes: '*'}\nworkers: {may: join, nodes: w-*, token: " + workersToken + "}\n"
)

// securedHub is a hub with TLS and rights, and its log.
type securedHub struct {
	t         *testing.T
	cfg       hub.Config
	root, url string

	mu  sync.Mutex
	log bytes.Buffer
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newSecuredHub(t *testing.T) *securedHub {
	h := &securedHub{t: t, root: t.TempDir()}
	h.cfg = hub.Config{
		Listen: "127.0.0.1:0", Token: "secret", TLS: h.certificate("hub", "127.0.0.1"), Rights: filepath.Join(h.root, "rights.yaml"),
		TTL: testkit.TTL, Logger: slog.New(slog.NewTextHandler(h, nil)),
	}
	h.setRights(allRights)
	return h
}

func (h *securedHub) start() *securedHub {
	h.url = startHub(h.t, h.cfg).URL()
	return h
}

func (h *securedHub) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.log.Write(p)
}

func (h *securedHub) awaitLog(text string) {
	h.t.Helper()
	testkit.Eventually(h.t, "log line with "+text, func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return strings.Contains(h.log.String(), text)
	})
}

func (h *securedHub) setRights(text string) {
	succeed(h.t, os.WriteFile(h.cfg.Rights+".new", []byte(text), 0o600), os.Rename(h.cfg.Rights+".new", h.cfg.Rights))
}

// certificate returns a TLS folder; for no name, one without a certificate.
func (h *securedHub) certificate(name string, hosts ...string) string {
	if name == "" {
		return filepath.Join(h.root, certs.AuthorityFolder)
	}
	dir, err := certs.Issue(h.root, certs.Request{Name: name, Hosts: hosts})
	succeed(h.t, err)
	return dir
}

func (h *securedHub) join(name cluster.NodeName, token, certificate string, handlers ...distgear.Handler) (*distgear.Node, error) {
	n, err := distgear.Join(within(h.t), distgear.Config{Name: name, Hub: h.url, Token: token, TLS: h.certificate(certificate), Handlers: handlers, Logger: quiet()})
	if err == nil {
		h.t.Cleanup(func() { _ = n.Leave(within(h.t)) })
	}
	return n, err
}

func (h *securedHub) dial(claim, token string) *broker.Conn {
	c, err := broker.Dial(within(h.t), broker.ConnConfig{URLs: h.url, Claim: claim, Token: token, TLS: h.certificate(""), Logger: quiet()})
	succeed(h.t, err)
	h.t.Cleanup(c.Close)
	return c
}

func TestRights_WhoMayJoin(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t).start()
	for _, c := range []struct {
		name               cluster.NodeName
		token, certificate string
		admitted           bool
		logged             string
	}{
		{"w-1", workersToken, "", true, "identity=workers as=w-1"},
		{"ann", "", "ann", true, "identity=ann as=ann"},
		{"any", "secret", "", true, `identity="the cluster's token" as=default/any`},
		{"bob", workersToken, "", false, `identity=workers as=bob reason="it may join only as w-*"`},
		{"w-2", "", "ann", false, `identity=ann as=w-2 reason="it may join only as ann"`},
		{"hub", "", "anybody", false, "only a hub may have this name"},
		{"viewer", viewerToken, "", false, "it lacks the right join"},
		{"eve", "", "eve", false, "identity=eve as=eve"},
		{"w-3", "", "", false, `identity=""`},
	} {
		if _, err := h.join(c.name, c.token, c.certificate); (err == nil) != c.admitted || err != nil && !strings.Contains(err.Error(), "rights file") {
			t.Errorf("%s: %v", c.name, err)
		}
		h.awaitLog(c.logged)
	}

	backup := func(folder string) error {
		return hub.Backup(within(t), filepath.Join(t.TempDir(), "copy"), hub.BackupConfig{URLs: h.url, TLS: folder, Logger: quiet()})
	}
	if err := backup(h.certificate("ann")); !strings.Contains(fmt.Sprint(err), "the right backup") {
		t.Errorf("a node's backup: %v", err)
	}
	succeed(t, backup(h.cfg.TLS))
}

func TestRights_ConfinedNodesGiveAnIDOneRun(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t).start()
	for _, member := range [][2]string{{"w-1", workersToken}, {"w-2", workersToken}, {"master", "secret"}} {
		hook := &distgear.Event[int, string]{Name: "hook", On: func(context.Context, *distgear.Run, int) (string, error) { return member[0], nil }}
		n, err := h.join(cluster.NodeName(member[0]), member[1], "", hook)
		succeed(t, err)

		f, err := hook.Raise(within(t), n, 0, distgear.ID("x"))
		succeed(t, err)
		if ranOn, err := f.Wait(within(t)); ranOn != "w-1" || err != nil {
			t.Errorf("raised on %s, it ran on %q: %v", member[0], ranOn, err)
		}
	}
}

func TestRights_OnlyTheHubReportsLosses(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t).start()
	lost := &distgear.Event[cluster.Member, int]{Name: distgear.NodeLost, On: func(context.Context, *distgear.Run, cluster.Member) (int, error) { return 0, nil }}
	_, err := h.join("master", "secret", "", lost)
	succeed(t, err)
	worker, err := h.join("w-1", workersToken, "")
	succeed(t, err)

	f, err := lost.Raise(within(t), worker, cluster.Member{Name: "ann", State: cluster.Lost})
	if err == nil {
		_, err = f.Wait(within(t))
	}
	if !strings.Contains(fmt.Sprint(err), "raised only by the hub") {
		t.Error(err)
	}
}

// A durable handler gets its runs from the ledger. A confined node puts none there on its own account,
// but may handle those of others.
func TestRights_OnlyTheHubReportsLossesDurably(t *testing.T) {
	t.Parallel()
	h, ctx, ann := newSecuredHub(t).start(), within(t), cluster.Member{Name: "ann", State: cluster.Lost}
	lost := &distgear.Event[cluster.Member, string]{Name: distgear.NodeLost, Durable: true, On: func(_ context.Context, _ *distgear.Run, m cluster.Member) (string, error) {
		return string(m.Name), nil
	}}
	outer := &distgear.Event[int, int]{Name: "outer", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		var p distgear.Plan
		lost.Step(&p, distgear.Any(), ann)
		return 0, r.Do(ctx, &p)
	}}
	worker, err := h.join("w-1", workersToken, "", lost, outer)
	succeed(t, err)
	master, err := h.join("master", "secret", "")
	succeed(t, err)

	allowed, err := lost.Raise(ctx, master, ann)
	succeed(t, err)
	_, err = allowed.Wait(ctx)
	succeed(t, err)

	parent, err := outer.Raise(ctx, worker, 0)
	succeed(t, err)
	_, step := parent.Wait(ctx)
	_, raise := lost.Raise(ctx, worker, ann)
	_, fork := worker.ForkRun(ctx, allowed.ID(), "any", ann)
	for way, err := range map[string]error{"a step": step, "Raise": raise, "ForkRun": fork, "Every": schedule.EveryWith(ctx, worker, "s", "@daily", lost, ann, schedule.Config{})} {
		if !strings.Contains(fmt.Sprint(err), "raised only by the hub") {
			t.Errorf("%s: %v", way, err)
		}
	}
}

// Three hubs admit each other by their certificate. Two confined nodes and a free one work together.
func TestRights_ThreeHubsAndTheirNodes(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	h, routes := newSecuredHub(t), testkit.FreeAddrs(t, 3)
	hubs, errs := make([]*hub.Hub, 3), make([]error, 3)
	var background sync.WaitGroup
	defer background.Wait()
	for i, route := range routes {
		cfg := h.cfg
		cfg.Token, cfg.Name, cfg.Route, cfg.Peers, cfg.Dir = "", fmt.Sprint("h", i), route, routes, hub.InMemory
		background.Go(func() { hubs[i], errs[i] = hub.Start(t.Context(), cfg) })
	}
	background.Wait()
	succeed(t, errs...)
	for _, started := range hubs {
		t.Cleanup(started.Close)
	}

	twice := &distgear.Action[string, string]{Name: "twice", Do: func(_ context.Context, s string) (string, error) { return s + s, nil }}
	var nodes []*distgear.Node
	for i, who := range [][3]string{{"w-1", workersToken, ""}, {"ann", "", "ann"}, {"free", "", "hub"}} {
		h.url = hubs[i].URL()
		n, err := h.join(cluster.NodeName(who[0]), who[1], who[2], twice)
		succeed(t, err)
		nodes = append(nodes, n)
	}

	for i, n := range nodes {
		for _, to := range nodes {
			testkit.Eventually(t, "answer", func() bool {
				got, _ := twice.Call(within(t), n, distgear.On(to.Name()), "a")
				return got == "aa"
			})
		}
		if got, err := shared.NewCounter(n, "nodes").Add(within(t), 1); got != int64(i+1) || err != nil {
			t.Errorf("the counter at %s: %d, %v", n.Name(), got, err)
		}
	}

	working, stopWorking := context.WithCancel(t.Context())
	defer stopWorking()
	background.Go(func() { _ = executor.Config{Durable: true}.New(nodes[1], "work").Work(working, 1, twice) })
	large := strings.Repeat("x", 1_200_000)
	task, err := executor.Submit(within(t), executor.Config{Durable: true}.New(nodes[0], "work"), twice, large)
	succeed(t, err)
	if got, err := task.Wait(within(t)); got != large+large || err != nil {
		t.Errorf("a large result: %d bytes, %v", len(got), err)
	}
}

func TestRights_WovenPrograms(t *testing.T) {
	testkit.Long(t, "it runs for seconds on the real clock")
	t.Parallel()
	h := newSecuredHub(t)
	h.cfg.Dir = t.TempDir()
	operator, err := h.start().join("w-1", workersToken, "")
	succeed(t, err)
	for _, durable := range []bool{false, true} {
		run := relay.Config{Hub: h.url, TLS: h.certificate("ann"), Name: fmt.Sprint("render ", durable), Build: "one", Durable: durable}
		home, member := attachPair(t, run, run)
		exchangeCommits(t, home, member, 0, nil)
		exerciseStore(home, 0, func() {})
		exerciseHeap(t, home, member, 9<<20, func() {})
		expectStop(t, operator, run.Name, home, member)
	}
}

func TestRights_ChangesApplyToConnections(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t).start()
	worker := h.dial("w-1", workersToken)

	h.setRights(lastingRights)
	testkit.Eventually(t, "end of the connection", func() bool { return !worker.Up() })
	h.awaitLog(`msg="ended a connection" room=nats identity=workers`)

	h.setRights(allRights)
	testkit.Eventually(t, "new connection", worker.Up)
}

func TestRights_ChangesApplyToDirectConnections(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t)
	h.cfg.TTL = steadyTTL // the connection ends with the lease of the node that has lost its right
	h.start()
	echo := &distgear.Action[string, string]{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	ann, err := h.join("ann", "", "ann", echo)
	succeed(t, err)
	worker, err := h.join("w-1", workersToken, "")
	succeed(t, err)

	connections := &nodeapi.Of(ann).Links.Counters.Direct
	testkit.Eventually(t, "a direct connection", func() bool {
		for range 50 {
			_, _ = echo.Call(within(t), worker, distgear.On("ann"), "x")
		}
		return connections.Load() == 1
	})
	h.setRights(lastingRights)
	testkit.Eventually(t, "its end", func() bool { return connections.Load() == 0 })
}

func TestRights_NodeSpeaksOnlyForItself(t *testing.T) {
	t.Parallel()
	const prefix = "dg.default"
	h := newSecuredHub(t).start()
	own, other, program := h.dial("w-1", workersToken), h.dial("w-2", workersToken), h.dial(proto.ProgramPrefix+"p", workersToken)
	ownSession, _ := own.NextSession()
	otherSession, _ := other.NextSession()
	toOther, toHub := transport.Subject(prefix, transport.ID(other.Life())), transport.Subject(prefix, transport.Hub)
	entries, otherFrames := ledger.EntrySubject(prefix), ledger.FrameSubject(prefix, machine.Session(otherSession))

	for _, subject := range []string{toOther, toHub, entries, otherFrames, prefix + ".log", prefix + ".n.*", prefix + ".memory.>", "_INBOX.>", "_DG.>", own.PairSubject(other.Life()), ">"} {
		for _, c := range []*broker.Conn{own, program} {
			if _, err := c.Subscribe(subject, func([]byte) {}); !errors.Is(err, broker.ErrDenied) {
				t.Errorf("subscribing to %s: %v", subject, err)
			}
		}
	}
	if err := own.Objects("").Put(within(t), "snapshot", []byte{1}); err == nil {
		t.Error("a node has stored an object that is no task's")
	}

	// A free connection sees each message twice if the hub forwards it, and otherwise once.
	seen := make(chan []byte, 1024) // more than the test and the hub send
	_, err := h.dial("", "secret").Subscribe(">", func(data []byte) { seen <- data })
	succeed(t, err)
	header, marker := wire.AppendHeader(nil, own.Life(), "w-1"), wire.AppendHello(wire.AppendHeader(nil, own.Life(), "w-1"))
	expectDropped := func(c *broker.Conn, subject string, data []byte) {
		t.Helper()
		succeed(t, c.Publish(subject, data), c.Flush(within(t)), own.Publish(toOther, marker))
		counts := map[string]int{}
		for counts[string(marker)] < 2 {
			counts[string(testkit.Receive(t, "the marker", seen))]++
		}
		if counts[string(data)] != 1 {
			t.Errorf("%q to %s was seen %d times", data, subject, counts[string(data)])
		}
	}
	request := func(kind, format string, life uint64) []byte {
		return wire.AppendCommand(bytes.Clone(header), 0, 1, &wire.Command{Kind: kind, Input: fmt.Appendf(nil, format, life)})
	}

	expectDropped(own, toOther, wire.AppendHeader(nil, other.Life(), "w-1"))
	expectDropped(own, toOther, wire.AppendHeader(nil, own.Life(), "w-2"))
	expectDropped(own, toOther, wire.AppendHeader(nil, uint64(transport.Hub), "hub"))
	for _, kind := range []string{membership.KindJoin, membership.KindBeat, membership.KindKinds, membership.KindLeave} {
		expectDropped(own, toHub, request(kind, `{"name":"w-1","life":%d}`, other.Life()))
	}
	expectDropped(own, toHub, request(membership.KindJoin, `{"name":"w-2","life":%d}`, own.Life()))
	expectDropped(own, toHub, request(membership.KindJoin, `{"name":"w-1","life":%d,"known":[{"name":"ann"}]}`, own.Life()))
	expectDropped(own, entries, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOpen, Session: machine.Session(ownSession), Name: []byte("w-2")}))
	expectDropped(program, ledger.ProgramStoreSubject(prefix), pages.Envelope{Session: otherSession, Body: []byte{1}}.Encode())
	programSession, _ := program.NextSession()
	expectDropped(program, ledger.ProgramStatusSubject(prefix), fmt.Appendf(nil, `{"program":"q","session":%d}`, programSession))
	expectDropped(program, ledger.ProgramStatusSubject(prefix), fmt.Appendf(nil, `{"program":"p","session":%d}`, otherSession))
	expectDropped(program, toOther, wire.AppendHeader(nil, program.Life(), proto.ProgramPrefix+"p"))
	for _, c := range []*broker.Conn{own, program} {
		expectDropped(c, entries, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: machine.Session(otherSession)}))
		for _, subject := range []string{membership.HubSubject(prefix), otherFrames, toOther + ".1.1", prefix + ".log", prefix + ".log.beat", "$JS.API.INFO"} {
			expectDropped(c, subject, header)
		}
	}
	h.awaitLog(`msg="dropped a message" room=nats identity=workers as=w-1`)
}

func TestRights_ConfinedReceiverChecksTheSender(t *testing.T) {
	t.Parallel()
	h := newSecuredHub(t).start()
	own, other := h.dial("w-1", workersToken), h.dial("w-2", workersToken)
	pool, served := runner.New(), make(chan string, 3)
	endpoint, err := transport.Open(transport.Config{
		ID: transport.ID(other.Life()), Name: "w-2", Prefix: "dg.default", Conn: other, Runner: pool, Logger: quiet(),
		Serve: func(in *transport.Inbound) { served <- in.Kind },
	})
	succeed(t, err)

	send := func(life uint64, name, kind string) error {
		return own.Publish(own.PairSubject(other.Life()), wire.AppendSend(wire.AppendHeader(nil, life, name), 1, &wire.Command{Kind: kind}))
	}
	succeed(t, send(own.Life(), "ann", "another name"), send(other.Life(), "w-1", "another life"), send(own.Life(), "w-1", "its own"))
	first := testkit.Receive(t, "a command", served)
	endpoint.Close()
	pool.Close()
	if first != "its own" || len(served) > 0 {
		t.Errorf("served %q and %d more", first, len(served))
	}
}

package geartest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest/internal/static"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Handlers returns the handlers of one node. It receives the node for handlers that raise events
// or keep state per node.
type Handlers func(n *distgear.Node) []distgear.Handler

// Nodes configures a [Cluster]: a hub in this process, whose own node handles nothing, and a number
// of nodes with handlers.
type Nodes struct {
	Count    int      // number of nodes besides the hub; zero means 3
	Handlers Handlers // called for each node; nil means no handlers

	// Role, if not empty, runs each node in a child process. It names one of Main's Roles, made by
	// NodeRole with the same Handlers.
	Role string

	// EncodeAll encodes values even if they stay within the process, which reveals what sending
	// would change. See distgear.Config.EncodeAll.
	EncodeAll bool

	// Proxied connects each node to the hub through its own Proxy, as Cluster.Cut requires.
	Proxied bool

	// Configure, if not nil, changes the configuration of each node, including the hub's (Name
	// "hub"). A child process receives only Name, Hub, Cluster, Token and Labels.
	Configure func(c *distgear.Config)
}

// A Cluster is a hub and nodes for a test, connected by real NATS on loopback, or a single node
// that is alone. The nodes are named node-1, node-2, and so on.
type Cluster struct {
	t       testing.TB
	nodes   Nodes
	log     *testLog
	here    *distgear.Node
	names   []cluster.NodeName
	proxies map[cluster.NodeName]*Proxy

	mu        sync.Mutex
	local     map[cluster.NodeName]*distgear.Node
	processes map[cluster.NodeName]*Process
	kinds     map[cluster.NodeName][]string // the kinds that each node handles
}

// fastTTL is the time-to-live of a test's sessions: short enough to wait for, and long enough for a
// machine that is busy with other tests.
const fastTTL = time.Second

// StartCluster starts a hub and nodes, and returns when each of them knows what all the others
// handle. All nodes leave when the test ends.
func StartCluster(t testing.TB, nodes Nodes) *Cluster {
	t.Helper()
	nodes.Count = cmp.Or(nodes.Count, 3)
	c := newCluster(t, nodes)
	c.here = c.join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"}, nil)

	for i := range nodes.Count {
		name := cluster.NodeName(fmt.Sprintf("node-%d", i+1))
		c.names = append(c.names, name)
		if nodes.Proxied {
			c.proxies[name] = NewProxy(t, hostPort(t, c.here.HubURL()))
		}
	}

	for _, name := range c.names { // one by one, so that failures are easier to read
		c.Start(name)
	}
	c.Settle()
	return c
}

// Alone returns a cluster of one node that listens on no port. That node has the handlers and is
// also the one that [Cluster.Here] returns.
func Alone(t testing.TB, nodes Nodes) *Cluster {
	t.Helper()
	c := newCluster(t, nodes)
	c.here = c.join(distgear.Config{Name: "node-1"}, nodes.Handlers)
	c.names = []cluster.NodeName{c.here.Name()}
	return c
}

// Placements runs body in three subtests: on a node that is alone, on nodes in this process, and on
// nodes in child processes, which requires nodes.Role. A body that takes its node names from
// [Cluster.Name] works in all three. The node that is alone has EncodeAll set, so a value that
// cannot be sent fails there first.
func Placements(t *testing.T, nodes Nodes, body func(t *testing.T, c *Cluster)) {
	t.Helper()
	inside := nodes
	inside.Role = ""
	encoded := inside
	encoded.EncodeAll = true

	t.Run("alone", func(t *testing.T) { body(t, Alone(t, encoded)) })
	t.Run("nodes", func(t *testing.T) { body(t, StartCluster(t, inside)) })
	t.Run("processes", func(t *testing.T) {
		if nodes.Role == "" {
			t.Fatal("Nodes.Role names no role of geartest.Main to run the processes")
		}
		body(t, StartCluster(t, nodes))
	})
}

func newCluster(t testing.TB, nodes Nodes) *Cluster {
	c := &Cluster{
		t: t, nodes: nodes, log: &testLog{to: t.Output()}, proxies: map[cluster.NodeName]*Proxy{},
		local: map[cluster.NodeName]*distgear.Node{}, processes: map[cluster.NodeName]*Process{}, kinds: map[cluster.NodeName][]string{},
	}
	t.Cleanup(c.log.close) // registered first, so it runs after the nodes' cleanups
	return c
}

// hostPort returns host:port of the first URL in a comma-separated list.
func hostPort(t testing.TB, hub string) string {
	t.Helper()
	first, _, _ := strings.Cut(hub, ",")
	u, err := url.Parse(first)
	if err != nil {
		t.Fatalf("the hub's address: %v", err)
	}
	if _, _, err := net.SplitHostPort(u.Host); err != nil {
		t.Fatalf("the hub's address %q: %v", hub, err)
	}
	return u.Host
}

// nodeConfig adds the cluster's settings to cfg.
func (c *Cluster) nodeConfig(cfg distgear.Config) distgear.Config {
	cfg.TTL, cfg.EncodeAll = fastTTL, c.nodes.EncodeAll
	cfg.Logger = slog.New(slog.NewTextHandler(c.log, &slog.HandlerOptions{Level: slog.LevelDebug})).With("at", cfg.Name)
	if c.nodes.Configure != nil {
		c.nodes.Configure(&cfg)
	}
	return cfg
}

// join starts a node in this process, which leaves when the test is over.
func (c *Cluster) join(cfg distgear.Config, handlers Handlers) *distgear.Node {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), defaultTimeout)
	defer cancel()
	n, err := distgear.Join(nodeapi.ForTest(ctx), c.nodeConfig(cfg))
	if err != nil {
		c.t.Fatalf("node %s: %v", cfg.Name, err)
	}

	c.t.Cleanup(func() {
		if p := c.proxies[cfg.Name]; p != nil {
			p.Heal()
		}
		ctx, cancel := context.WithTimeout(context.Background(), defaultTimeout)
		defer cancel()
		if err := nodeapi.IgnoreDropped(n.Leave(ctx)); err != nil {
			c.t.Errorf("node %s: leaving: %v", cfg.Name, err)
		}
		static.Check(c.t, nodeapi.Of(n))
	})

	kinds, err := addHandlers(n, handlers)
	if err != nil {
		c.t.Fatalf("node %s: %v", cfg.Name, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.local[cfg.Name], c.kinds[cfg.Name] = n, kinds
	return n
}

// addHandlers adds handlers to a node and returns their kinds.
func addHandlers(n *distgear.Node, handlers Handlers) ([]string, error) {
	if handlers == nil {
		return nil, nil
	}

	hs := handlers(n)
	kinds := []string{}
	for _, h := range hs {
		kinds = append(kinds, h.Kind())
	}
	return kinds, n.Handle(hs...)
}

// Start starts the named node, in this process or as a child, and returns when it has joined. Use
// it to bring back a node that was killed or has left; [StartCluster] starts all nodes itself.
func (c *Cluster) Start(name cluster.NodeName) {
	c.t.Helper()
	hub := c.here.HubURL()
	if p := c.proxies[name]; p != nil {
		hub = "nats://" + p.Addr()
	}
	cfg := distgear.Config{Name: name, Hub: hub}
	if c.nodes.Role == "" {
		c.join(cfg, c.nodes.Handlers)
		return
	}

	cfg = c.nodeConfig(cfg)
	var labels []string
	for _, k := range slices.Sorted(maps.Keys(cfg.Labels)) {
		labels = append(labels, k+"="+cfg.Labels[k])
	}
	p := Start(c.t, Child{Role: c.nodes.Role, Args: []string{string(name)}, Env: []string{
		"DISTGEAR_NAME=" + string(cfg.Name), "DISTGEAR_HUB=" + cfg.Hub, "DISTGEAR_CLUSTER=" + cfg.Cluster, "DISTGEAR_TOKEN=" + cfg.Token,
		"DISTGEAR_LABELS=" + strings.Join(labels, ","),
	}})
	c.t.Cleanup(func() { c.stopProcess(name, p) })

	var kinds []string
	if err := json.Unmarshal([]byte(p.Ready()), &kinds); err != nil {
		c.t.Fatalf("node %s: what it handles is %q: %v", name, p.Ready(), err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.processes[name], c.kinds[name] = p, kinds
}

// stopProcess asks a node's process to leave, unless it has already ended. Killing it would hide an
// error in leaving.
func (c *Cluster) stopProcess(name cluster.NodeName, p *Process) {
	if c.proxies[name] != nil {
		c.proxies[name].Heal()
	}

	select {
	case <-p.Done():
		return
	default:
	}
	if c.t.Failed() {
		return // its state is unknown; the next cleanup kills it
	}

	p.Resume()
	if err := p.Stop(); err != nil {
		c.t.Errorf("node %s: leaving: %v", name, err)
	}
}

// Here returns the node from which the test raises events: the hub's, or the node that is alone.
func (c *Cluster) Here() *distgear.Node { return c.here }

// Name returns the name of the i-th node with handlers, counting from 0. The index wraps around, so
// that a test written for three nodes also runs on one.
func (c *Cluster) Name(i int) cluster.NodeName { return c.names[i%len(c.names)] }

// Node returns the named node. The test fails unless the node runs in this process.
func (c *Cluster) Node(name cluster.NodeName) *distgear.Node {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.local[name] == nil {
		c.t.Fatalf("node %s is not in this process", name)
	}
	return c.local[name]
}

// Process returns the child process of the named node. The test fails if there is none.
func (c *Cluster) Process(name cluster.NodeName) *Process {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.processes[name] == nil {
		c.t.Fatalf("node %s is not a process", name)
	}
	return c.processes[name]
}

// Cut separates a node from the hub, and so from all other nodes. The cluster must be Proxied.
func (c *Cluster) Cut(name cluster.NodeName) {
	c.t.Helper()
	c.Proxy(name).Cut()
}

// Heal reconnects a node after [Cluster.Cut].
func (c *Cluster) Heal(name cluster.NodeName) {
	c.t.Helper()
	c.Proxy(name).Heal()
}

// Proxy returns the proxy between a node and the hub. The test fails unless the cluster is Proxied.
func (c *Cluster) Proxy(name cluster.NodeName) *Proxy {
	c.t.Helper()
	if c.proxies[name] == nil {
		c.t.Fatalf("node %s has no proxy: Nodes.Proxied", name)
	}
	return c.proxies[name]
}

// Await waits until [Cluster.Here] sees the named node in one of the given states. The test fails
// after 30 s.
func (c *Cluster) Await(name cluster.NodeName, states ...cluster.State) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), defaultTimeout)
	defer cancel()

	var last cluster.State
	for m, err := range c.here.Watch(ctx) {
		if err != nil {
			c.t.Fatalf("watching for %s: %v", name, err)
		}
		if m.Name != name {
			continue
		}
		if last = m.State; slices.Contains(states, last) {
			return
		}
	}
	c.t.Fatalf("node %s is %v, after %v not yet %v", name, last, defaultTimeout, states)
}

// Settle waits until every node sees all others alive, in their current incarnation and with their
// handlers. Call it after a node has come back; [StartCluster] calls it itself. The test fails
// after 30 s.
func (c *Cluster) Settle() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), defaultTimeout)
	defer cancel()

	want := roster{}
	c.mu.Lock()
	for name, kinds := range c.kinds {
		want[name] = rosterEntry{Kinds: kinds}
	}
	c.mu.Unlock()

	// The test's own node is next to the hub, so it supplies the incarnations. A node that came back
	// must see them too, its own included: until then it accepts no commands.
	if err := awaitRoster(ctx, c.here, want); err != nil {
		c.t.Fatalf("node %s: %v", c.here.Name(), err)
	}
	for m, err := range c.here.Members(ctx) {
		if err != nil {
			c.t.Fatal(err)
		}
		if e, ok := want[m.Name]; ok {
			want[m.Name] = rosterEntry{e.Kinds, m.Incarnation}
		}
	}

	text, err := json.Marshal(want)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range c.names {
		c.mu.Lock()
		n, p := c.local[name], c.processes[name]
		c.mu.Unlock()
		if n != nil {
			err = awaitRoster(ctx, n, want)
		} else {
			p.Say(settlePrefix + string(text))
			if answer := p.Line(settlePrefix); answer != "ok" {
				err = errors.New(answer)
			}
		}
		if err != nil {
			c.t.Fatalf("node %s: %v", name, err)
		}
	}
}

// settlePrefix begins the line that asks a process to settle, and its answer.
const settlePrefix = "settle "

// A roster lists the members that a node must know. It is sent to children as JSON.
type roster map[cluster.NodeName]rosterEntry

type rosterEntry struct {
	Kinds       []string
	Incarnation uint64 // this one or a later one
}

// awaitRoster waits until n sees all members of want alive.
func awaitRoster(ctx context.Context, n *distgear.Node, want roster) error {
	missing := maps.Clone(want)
	for m, err := range n.Watch(ctx) {
		if err != nil {
			return err
		}
		w, asked := want[m.Name]
		if !asked {
			continue
		}

		missing[m.Name] = w
		if m.State == cluster.Alive && m.Incarnation >= w.Incarnation &&
			!slices.ContainsFunc(w.Kinds, func(k string) bool { return !slices.Contains(m.Kinds, k) }) {
			delete(missing, m.Name)
		}
		if len(missing) == 0 {
			return nil
		}
	}
	return fmt.Errorf("it does not know %v yet: %w", missing, context.Cause(ctx))
}

// NodeRole returns a role for [Main] that runs a node of a [Cluster] with the given handlers. The
// node leaves when the process is stopped, and the process exits when the node has left.
func NodeRole(handlers Handlers) func(ctx context.Context, args []string) error {
	return func(ctx context.Context, _ []string) error {
		// The rest of the configuration comes from the environment.
		n, err := distgear.Join(ctx, distgear.Config{Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))})
		if err != nil {
			return err
		}
		leave := func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultTimeout)
			defer cancel()
			return nodeapi.IgnoreDropped(n.Leave(ctx))
		}

		kinds, err := addHandlers(n, handlers)
		if err != nil {
			return errors.Join(err, leave())
		}
		kindsJSON, err := json.Marshal(kinds)
		if err != nil {
			return errors.Join(err, leave())
		}
		Ready(string(kindsJSON))

		// Answer Cluster.Settle until the process exits: a read of stdin cannot be interrupted.
		go func() {
			in := bufio.NewScanner(os.Stdin)
			in.Buffer(nil, 1<<20)
			for in.Scan() {
				text, ok := strings.CutPrefix(in.Text(), settlePrefix)
				if !ok {
					continue
				}

				var want roster
				answer, err := "ok", json.Unmarshal([]byte(text), &want)
				if err == nil {
					err = awaitRoster(ctx, n, want)
				}
				if err != nil {
					answer = err.Error()
				}
				fmt.Println(settlePrefix + answer)
			}
		}()

		select {
		case <-ctx.Done():
			return leave()
		case <-n.Done():
			return nil
		}
	}
}

// testLog writes to a test's log. It discards what nodes log after the test has ended.
type testLog struct {
	mu sync.Mutex
	to io.Writer // nil when the test is over
}

func (l *testLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return len(b), nil
	}
	return l.to.Write(b)
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to = nil
}

package seal_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

type (
	run    = distgear.Run
	event  = distgear.Event[string, string]
	action = distgear.Action[string, string]
)

const (
	oldKey = "Z3JlZW4gaWRlYXMgc2xlZXAgZnVyaW91c2x5IDAwMDE="
	newKey = "Z3JlZW4gaWRlYXMgc2xlZXAgZnVyaW91c2x5IDAwMDI="
)

func idOf(key string) string {
	ring, _ := seal.Load(key)
	return string(ring.First().ID())
}

// A bed is a hub without keys in a bubble, and a record of all that nodes send to it or get from it.
type bed struct {
	*testcluster.Network
	t   *testing.T
	ctx context.Context
	hub *distgear.Node
	dir string

	mu      sync.Mutex
	traffic []*[]byte // one for each direction of a connection
}

func inBed(t *testing.T, onDisk bool, body func(t *testing.T, b *bed)) {
	t.Helper()
	dir := ""
	if onDisk {
		dir = t.TempDir()
	}

	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		b := &bed{Network: network, t: t, dir: dir}
		b.ctx = broker.WithNetwork(t.Context(), b)
		b.hub = b.start(distgear.Config{Name: "hub0", Serve: "127.0.0.1:0", Dir: dir, TTL: testkit.TTL})
		body(t, b)
	})
}

// DialContext implements broker.Network.
func (b *bed) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := b.Network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	tap := &tappedConn{Conn: conn, bed: b}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.traffic = append(b.traffic, &tap.read, &tap.written)
	return tap, nil
}

type tappedConn struct {
	net.Conn
	bed           *bed
	read, written []byte
}

func (c *tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bed.mu.Lock()
	defer c.bed.mu.Unlock()
	c.read = append(c.read, p[:n]...)
	return n, err
}

func (c *tappedConn) Write(p []byte) (int, error) {
	c.bed.mu.Lock()
	c.written = append(c.written, p...)
	c.bed.mu.Unlock()
	return c.Conn.Write(p)
}

// passed returns all bytes that have passed between the hub and the nodes.
func (b *bed) passed() (all []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, stream := range b.traffic {
		all = append(all, *stream...)
	}
	return all
}

func (b *bed) wantSecret(canary string) {
	b.t.Helper()
	if contains(b.passed(), canary) {
		b.t.Errorf("%q has reached the hub", canary)
	}
}

func (b *bed) start(cfg distgear.Config) *distgear.Node {
	b.t.Helper()
	cfg.NoDirect, cfg.Logger = true, slog.New(slog.NewTextHandler(b.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg.Dir = cmp.Or(cfg.Dir, distgear.InMemory)
	n, err := distgear.Join(b.ctx, cfg)
	must.OK(b.t, err)
	b.t.Cleanup(func() { b.leave(n) })
	return n
}

// join starts a node, and returns when all others know of it.
func (b *bed) join(name cluster.NodeName, keys string, handlers ...distgear.Handler) *distgear.Node {
	b.t.Helper()
	n := b.start(distgear.Config{Name: name, Hub: b.hub.HubURL(), EncryptionKeys: keys, Handlers: handlers})
	settle()
	return n
}

func (b *bed) leave(n *distgear.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	if err := n.Leave(ctx); err != nil {
		b.t.Errorf("%s leaves: %v", n.Name(), err)
	}
}

// settle lets the bubble's time pass until runs that only wait are suspended.
func settle() { testkit.Elapse(3 * time.Second) }

// keyFile returns the path of a file of keys, and a function that replaces them and waits until nodes use them.
func keyFile(t *testing.T, keys ...string) (path string, replace func(keys ...string)) {
	path = filepath.Join(t.TempDir(), "keys")
	write := func(keys ...string) { must.OK(t, os.WriteFile(path, []byte(strings.Join(keys, "\n")+"\n"), 0o600)) }
	write(keys...)
	return path, func(keys ...string) { write(keys...); settle() }
}

func wantIn(t *testing.T, what string, whole any, part string) {
	t.Helper()
	if text := fmt.Sprintf("%s", whole); !strings.Contains(text, part) {
		t.Fatalf("%s: %.400q lacks %q", what, text, part)
	}
}

func raise(t *testing.T, n *distgear.Node, e *event, id, in string, opts ...distgear.RaiseOption) *distgear.Future[string] {
	t.Helper()
	return must.Raise(t, n, e, in, append(opts, distgear.ID(id))...)
}

// useOf returns what needs a key, without its nodes.
func useOf(t *testing.T, n *distgear.Node, id string) string {
	t.Helper()
	keys, err := n.EncryptionKeys(t.Context())
	must.OK(t, err)

	var k record.Key
	if i := slices.IndexFunc(keys, func(k record.Key) bool { return k.ID == id }); i >= 0 {
		k = keys[i]
	}
	return fmt.Sprintf("%d runs, %d tasks, %d schedules, %d ended", k.Runs, k.Tasks, k.Schedules, k.Ended)
}

func diagnosis(t *testing.T, n *distgear.Node) string {
	t.Helper()
	h, err := shared.Doctor(t.Context(), n)
	must.OK(t, err)
	return fmt.Sprint(h.Findings, h.Notes)
}

// do runs a plan of one step.
func do(ctx context.Context, r *run, add func(p *distgear.Plan) *distgear.Step[string]) (string, error) {
	var p distgear.Plan
	step := add(&p)
	if err := r.Do(ctx, &p); err != nil {
		return "", err
	}
	return step.Result()
}

func step(ctx context.Context, r *run, a *action, in string) (string, error) {
	return do(ctx, r, func(p *distgear.Plan) *distgear.Step[string] { return a.Step(p, distgear.Any(), in) })
}

func child(ctx context.Context, r *run, e *event, in string) (string, error) {
	return do(ctx, r, func(p *distgear.Plan) *distgear.Step[string] { return e.Step(p, distgear.Any(), in) })
}

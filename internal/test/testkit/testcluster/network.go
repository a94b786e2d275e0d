package testcluster

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A Network connects the nodes of a [Bubble] to their hub, in memory. Each node has a link of its
// own, which the test can cut or delay. It is safe for concurrent use.
//
// A hub serves on 127.0.0.1. In an address that a node dials, the port selects the hub, and the
// host, which is 127.0.1.x, selects the link.
type Network struct {
	t   testing.TB      // its Context is ctx
	ctx context.Context // carries this network

	mu       sync.Mutex
	lastPort int
	servers  map[string]func() (net.Conn, error) // by port
	hosts    map[cluster.NodeName]string
	links    map[string]*link // by host
}

// contextTB is a test with another context. The functions of geartest join under that context.
type contextTB struct {
	testing.TB
	ctx context.Context
}

// Context implements testing.TB.
func (t contextTB) Context() context.Context { return t.ctx }

func newNetwork(t testing.TB) *Network {
	n := &Network{servers: map[string]func() (net.Conn, error){}, hosts: map[cluster.NodeName]string{}, links: map[string]*link{}}
	n.ctx = broker.WithNetwork(t.Context(), n)
	n.t = contextTB{t, n.ctx}
	return n
}

// Context returns the test's context. A [distgear.Join] under it uses this network.
func (n *Network) Context() context.Context { return n.ctx }

// New is the package's [New] on this network.
func (n *Network) New(nodes geartest.Nodes) *geartest.Cluster {
	n.t.Helper()
	return n.NewWithTTL(testkit.TTL, nodes)
}

// NewWithTTL is the package's [NewWithTTL] on this network.
func (n *Network) NewWithTTL(ttl time.Duration, nodes geartest.Nodes) *geartest.Cluster {
	n.t.Helper()
	if nodes.Proxied || nodes.Role != "" {
		n.t.Fatal("a bubble has neither proxies nor child processes: use Network.Cut")
	}

	configure := nodes.Configure
	nodes.Configure = func(cfg *distgear.Config) {
		if configure != nil {
			configure(cfg)
		}
		n.Attach(cfg)
	}
	return NewWithTTL(n.t, ttl, nodes)
}

// Join is the package's [Join] on this network.
func (n *Network) Join(cfg distgear.Config) *distgear.Node {
	n.t.Helper()
	n.Attach(&cfg)
	return Join(n.t, cfg)
}

// Attach makes a node reach the hub through its link, and other nodes through the hub. It is for a
// test that joins under [Network.Context] by itself.
func (n *Network) Attach(cfg *distgear.Config) {
	cfg.NoDirect = true
	cfg.Hub = strings.Replace(cfg.Hub, "127.0.0.1", n.hostOf(cfg.Name), 1)
}

// hostOf returns the host that selects a node's link.
func (n *Network) hostOf(name cluster.NodeName) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts[name] == "" {
		n.hosts[name] = fmt.Sprint("127.0.1.", len(n.hosts)+1)
	}
	return n.hosts[name]
}

// linkAt returns the link that a host selects, and creates it on first use.
func (n *Network) linkAt(host string) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links[host] == nil {
		n.links[host] = &link{}
	}
	return n.links[host]
}

// Cut holds back all data between a node and the hub. Connections stay open.
func (n *Network) Cut(name cluster.NodeName) { n.linkAt(n.hostOf(name)).cut() }

// Disconnect ends a node's connections, and refuses new ones. Data that is on its way is lost.
func (n *Network) Disconnect(name cluster.NodeName) { n.linkAt(n.hostOf(name)).disconnect() }

// Heal lets data pass again after [Network.Cut], starting with the data that was held back, and
// accepts connections again after [Network.Disconnect].
func (n *Network) Heal(name cluster.NodeName) { n.linkAt(n.hostOf(name)).heal() }

// Delay adds the latency d in each direction to a node's link; zero removes it.
func (n *Network) Delay(name cluster.NodeName, d time.Duration) { n.linkAt(n.hostOf(name)).setDelay(d) }

// repair ends all cuts and delays.
func (n *Network) repair() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		l.setDelay(0)
		l.heal()
	}
}

// startTime is how long it takes to listen or to dial. The IDs of hubs and nodes grow with the
// clock, so two of them must not start in the same millisecond.
const startTime = time.Millisecond

// Listen implements broker.Network.
func (n *Network) Listen(address string, connect func() (net.Conn, error)) (actual string, stop func()) {
	time.Sleep(startTime)
	n.mu.Lock()
	defer n.mu.Unlock()

	host, port, _ := net.SplitHostPort(address) // the hub has checked it
	if port == "0" {
		n.lastPort++
		port = strconv.Itoa(n.lastPort)
	}
	n.servers[port] = connect

	return net.JoinHostPort(host, port), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.servers, port)
	}
}

// DialContext implements broker.Network.
func (n *Network) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	time.Sleep(startTime)
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	n.mu.Lock()
	connect := n.servers[port]
	n.mu.Unlock()
	l := n.linkAt(host)
	if connect == nil || l.isDown() {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	server, err := connect()
	if err != nil {
		return nil, err
	}

	client, near := net.Pipe()
	l.carry(near, server)
	return client, nil
}

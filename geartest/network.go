package geartest

import (
	"net"
	"sync"
	"testing"
)

// A Network is a set of hosts that can be cut off from one another. With Linux, root and the ip
// command, each host is a network namespace connected to a switch, and a cut disconnects it.
// Otherwise all hosts are this machine, and they reach each other through proxies.
//
// Child processes run on hosts (Child.Host). The test itself is on none: it talks to its children
// with [Process.Say] and [Process.Line].
//
//	net := geartest.NewNetwork(t)
//	a, b := net.Host("a"), net.Host("b")
//	hub := geartest.Start(t, geartest.Child{Role: "hub", Host: a, Args: []string{a.Addr() + ":0"}})
//	geartest.Start(t, geartest.Child{Role: "worker", Host: b, Args: []string{b.Via(hub.Ready())}})
//	b.Cut()
type Network struct {
	t     testing.TB
	lan   *lan // nil if the network uses proxies
	mu    sync.Mutex
	hosts map[string]*Host
}

// A Host is one machine of a Network.
type Host struct {
	net   *Network
	name  string
	netns lanHost // its namespace; zero with proxies

	mu      sync.Mutex
	cut     bool
	proxies map[string]*Proxy // by target
}

// NewNetwork returns a network of namespaces if possible, and otherwise one of proxies. It logs
// which.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	lan, err := newLAN(t)
	if err != nil {
		t.Logf("network: proxies (%v)", err)
		return NewProxyNetwork(t)
	}
	t.Log("network: namespaces")
	return &Network{t: t, lan: lan, hosts: map[string]*Host{}}
}

// NewProxyNetwork returns a network of proxies, even where namespaces are available.
func NewProxyNetwork(t testing.TB) *Network { return &Network{t: t, hosts: map[string]*Host{}} }

// Namespaces reports whether the hosts have network namespaces of their own.
func (n *Network) Namespaces() bool { return n.lan != nil }

// Host returns the named host, and creates it on first use.
func (n *Network) Host(name string) *Host {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[name]
	if h != nil {
		return h
	}

	h = &Host{net: n, name: name, proxies: map[string]*Proxy{}}
	if n.lan != nil {
		at, err := n.lan.addHost(len(n.hosts))
		if err != nil {
			n.t.Fatalf("host %s: %v", name, err)
		}
		h.netns = at
	}
	n.hosts[name] = h
	return h
}

// Addr returns the IP address on which the host's processes should listen.
func (h *Host) Addr() string {
	if h.net.lan == nil {
		return "127.0.0.1"
	}
	return h.netns.addr
}

// Via returns the address that this host must dial to reach addr on another host: addr itself, or
// that of a proxy. Both have the form host:port.
func (h *Host) Via(addr string) string {
	h.net.t.Helper()
	if h.net.lan != nil {
		return addr
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		h.net.t.Fatalf("host %s: %v", h.name, err)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.proxies[addr]
	if p == nil {
		p = NewProxy(h.net.t, addr)
		h.proxies[addr] = p
		if h.cut {
			p.Cut()
		}
	}
	return p.Addr()
}

// Cut separates the host from all others. No data arrives in either direction, but connections stay
// open. With proxies, Cut affects only the addresses that this host got from [Host.Via]; a
// connection that another host dialled must be cut at that host.
func (h *Host) Cut() { h.setCut(true) }

// Heal reconnects the host after [Host.Cut]. Buffered data arrives immediately with proxies, and after
// TCP's retransmission timeout with namespaces.
func (h *Host) Heal() { h.setCut(false) }

func (h *Host) setCut(cut bool) {
	h.net.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()

	h.cut = cut
	if h.net.lan != nil {
		if err := h.net.lan.setConnected(h.netns, !cut); err != nil {
			h.net.t.Fatalf("host %s: %v", h.name, err)
		}
	}
	for _, p := range h.proxies {
		if cut {
			p.Cut()
		} else {
			p.Heal()
		}
	}
}

// commandPrefix returns the words that make a command run on the host. h may be nil.
func (h *Host) commandPrefix() []string {
	if h == nil || h.net.lan == nil {
		return nil
	}
	return []string{"ip", "netns", "exec", h.netns.namespace}
}

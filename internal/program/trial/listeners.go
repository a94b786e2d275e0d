package trial

// This file learns the listeners of the copies, and opens the addresses that their program has asked for.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// settleTime is how long the front waits for a further listener of a server that has begun to serve.
const settleTime = 200 * time.Millisecond

// A listener is one of a copy. trial.mu guards its flags.
type listener struct {
	asked  string // the network and the address by which the program knows it
	port   int    // of that address; 0 if the program has left the choice to the kernel
	actual string // the address that it has

	accepts, isClosed bool
}

// A door is an address of the front.
type door struct {
	asked   string      // it leads to the listeners with this; empty for Config.Front, which leads to the main ones
	hasHTTP atomic.Bool // a client has spoken HTTP here
}

// ports describes the listeners of the first copy that has served. It is zero until then.
type ports struct {
	main  listener
	count int
}

// readReports follows the listeners of one process, until that or ctx ends.
func (t *trial) readReports(ctx context.Context, l *life, reports net.Conn) {
	defer reports.Close()
	defer context.AfterFunc(ctx, func() { reports.Close() })() // a child of the copy may keep the socket open

	for packet := make([]byte, protocol.MaxControl); ; {
		n, err := reports.Read(packet)
		if err != nil {
			return
		}
		r := protocol.Reader{Rest: packet[:n]}
		kind, network, asked, actual := r.Byte(), r.Text(), r.Text(), dialable(r.Text())

		t.update(func() {
			if kind == protocol.TrialListens {
				t.addListener(l, network, asked, actual)
				return
			}
			l.hasJoined = l.hasJoined || kind == protocol.TrialAccepts
			for _, known := range l.listeners {
				known.accepts = known.accepts || known.actual == actual
			}
		})
		_, _ = reports.Write([]byte{0}) // the next read fails too
	}
}

// addListener is called with mu held.
func (t *trial) addListener(l *life, network, address, actual string) {
	added := &listener{asked: network + " " + address, port: portOf(address), actual: actual}
	l.listeners = slices.DeleteFunc(l.listeners, func(old *listener) bool { return old.isClosed })
	l.listeners = append(l.listeners, added)
	if added.port == 0 || added.port == portOf(t.Front.Addr().String()) || t.doors[added.asked] != nil || t.open.Err() != nil {
		return
	}

	// Tests that know the port must not reach another process there.
	opened, err := new(net.ListenConfig).Listen(t.open, network, address)
	if err != nil {
		t.fail(fmt.Errorf("the front cannot take the address of copy %d: %w; end what uses it, or give the server another", l.number, err))
		return
	}
	t.doors[added.asked] = &door{asked: added.asked}
	t.serveDoor(t.doors[added.asked], opened)
}

// choosePort decides where Config.Front leads, once the server has stopped opening listeners.
func (t *trial) choosePort() error {
	var first *life
	var count int
	var since time.Time
	settled := t.await(t.ctx, t.Patience, func() bool {
		if first = t.activeCopy(); first == nil {
			return false
		}
		accepting := t.accepting(first)
		if len(accepting) != count {
			count, since = len(accepting), time.Now()
		}
		if time.Since(since) < settleTime {
			return false
		}

		t.ports = ports{*accepting[0], count}
		t.printf("%s", t.describePorts(accepting))
		return true
	})
	if !settled {
		t.fail(fmt.Errorf("the server still opens listeners after %v", t.Patience))
	}
	return context.Cause(t.ctx)
}

func (t *trial) describePorts(accepting []*listener) string {
	text := fmt.Sprintf("the front at %s leads to %s", dialable(t.Front.Addr().String()), counted(len(t.copies), "copy"))
	if len(accepting) == 1 {
		return text
	}

	var others []string
	for _, l := range accepting[1:] {
		others = append(others, strconv.Itoa(l.port))
	}
	return fmt.Sprintf("%s, at the server's port %d; it also has %s", text, accepting[0].port, strings.Join(others, ", "))
}

// accepting returns the listeners at which a copy accepts, with the main one first. That has the port of
// Config.Front, or else the lowest. The order of opening would not do, since goroutines race for it. mu is held.
func (t *trial) accepting(l *life) []*listener {
	rank := func(l *listener) int {
		if l.port == portOf(t.Front.Addr().String()) {
			return 0
		}
		return cmp.Or(l.port, math.MaxInt)
	}

	list := slices.DeleteFunc(slices.Clone(l.listeners), func(l *listener) bool { return !l.isUsable() })
	slices.SortStableFunc(list, func(a, b *listener) int { return cmp.Compare(rank(a), rank(b)) })
	return list
}

// mainListener returns the listener of a copy to which Config.Front leads, or nil. mu is held.
func (t *trial) mainListener(l *life) *listener {
	if same := l.listenerFor(t.ports.main.asked); same != nil && same.port != 0 {
		if same.accepts {
			return same
		}
		return nil
	}

	// The copy has ports of its own. Until it has opened all, the lowest may be still to come.
	if accepting := t.accepting(l); len(accepting) >= max(t.ports.count, 1) {
		return accepting[0]
	}
	return nil
}

// listenerFor returns the latest open listener with an address, or nil.
func (l *life) listenerFor(asked string) *listener {
	for _, known := range slices.Backward(l.listeners) {
		if known.asked == asked && !known.isClosed {
			return known
		}
	}
	return nil
}

func (l *life) accepts() bool { return slices.ContainsFunc(l.listeners, (*listener).isUsable) }

func (l *listener) isUsable() bool { return l.accepts && !l.isClosed }

func portOf(address string) int {
	_, text, _ := net.SplitHostPort(address) // package net has made the address
	port, _ := strconv.Atoi(text)
	return port
}

// dialable replaces the host that stands for all addresses of a machine.
func dialable(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}

package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
)

func anyPeer(ID) bool { return true }

// openWith opens an endpoint that may connect directly.
func (n *network) openWith(name string, conn broker.ConnConfig, mayConnect func(ID) bool, serve func(*Inbound)) *Endpoint {
	conn.Logger = quiet
	c, err := broker.Dial(n.t.Context(), conn)
	if err != nil {
		n.t.Fatal(err)
	}

	p := runner.New()
	e, err := Open(Config{ID: NewID(time.Now()), Name: name, Prefix: "dg.test", Conn: c, Runner: p, Serve: serve, Logger: quiet, MayConnect: mayConnect})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { e.Close(); c.Close(); p.Close() })
	return e
}

func (n *network) openDirect(name string, serve func(*Inbound)) *Endpoint {
	return n.openWith(name, broker.ConnConfig{URLs: n.s.URL()}, anyPeer, serve)
}

func mustEcho(t *testing.T, a, b *Endpoint, input []byte) {
	t.Helper()
	r, err := a.Do(t.Context(), b.ID(), &wire.Command{Kind: "echo", Input: input}, time.Minute)
	if err != nil || r.Outcome != wire.OK || !bytes.Equal(r.Payload, input) {
		t.Fatalf("echo: %v, outcome %v %q, %d of %d bytes", err, r.Outcome, r.Message(), len(r.Payload), len(input))
	}
}

// currentPath returns the path that carries a's messages to b in both directions, or nil.
func currentPath(a, b *Endpoint) *directPath {
	l := a.linkTo(b.ID())
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.direct.sending; p != nil && p.peerHeader != nil {
		return p
	}
	return nil
}

// connect calls b until the two have a direct connection.
func connect(t *testing.T, a, b *Endpoint) {
	t.Helper()
	testkit.Eventually(t, "a direct connection", func() bool {
		for range directAfter {
			mustEcho(t, a, b, []byte("x"))
		}
		return currentPath(a, b) != nil && currentPath(b, a) != nil
	})
}

func TestDirect_NeedsNoServer(t *testing.T) {
	n := newNetwork(t)
	a, b := n.openDirect("a", nil), n.openDirect("b", echo)
	connect(t, a, b)

	n.s.Close()
	for _, size := range []int{0, 1, maxInline, maxBatch + 1, wire.MaxPayload} {
		mustEcho(t, a, b, bytes.Repeat([]byte{'x'}, size))
	}
}

// An endpoint in the process of a server that listens everywhere does not know its own address.
func TestDirect_OnlyOneCanListen(t *testing.T) {
	t.Parallel()
	s, err := broker.StartServer(broker.ServerConfig{Listen: ":0", Token: "only for this test", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	n := &network{t: t, s: s}

	hosted := func(name string) *Endpoint { return n.openWith(name, broker.ConnConfig{Server: s}, anyPeer, echo) }
	before := hosted("before")
	other := n.openWith("other", broker.ConnConfig{URLs: s.URL(), Token: "only for this test"}, anyPeer, echo)
	connect(t, before, other)
	connect(t, other, hosted("after"))
}

// Whenever connections begin and break, in either direction, each message arrives once and in order.
func TestDirect_NothingIsLostOrReordered(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	a, b := n.openDirect("a", nil), n.openDirect("b", nil)
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	// Reports show the order, since their receivers are called as the frames arrive. The test occupies
	// the slots at a, and has b report on them one after another.
	var next atomic.Uint64
	inOrder := receiverFunc(func(r wire.Report) {
		if got, want := binary.BigEndian.Uint64(r.Payload), next.Add(1)-1; got != want {
			t.Errorf("report %d came in place of %d", got, want)
		}
	})
	toB, toA := a.linkTo(b.ID()), b.linkTo(a.ID())
	sent := uint64(0)
	report := func() {
		toB.mu.Lock()
		ref, err := toB.occupyLocked(inOrder, time.Now().Add(time.Hour).UnixNano(), 0, 0, 0) // never asked for
		toB.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}

		payload := append(binary.BigEndian.AppendUint64(nil, sent), make([]byte, random.IntN(3000))...)
		toA.sendControl(64+len(payload), func(buf []byte) []byte {
			return wire.AppendReport(buf, ref.slot, ref.gen, &wire.Report{Outcome: wire.OK, Payload: payload})
		})
		sent++
	}

	for breaks := 0; breaks < 30 && !t.Failed(); {
		for range 200 {
			report()
		}
		ends := [2]*link{toA, toB}
		l := ends[random.IntN(2)]
		l.mu.Lock()
		if p := l.direct.sending; p != nil {
			p.stream.Close()
			breaks++
		} else if l.direct.path == nil {
			l.startPathLocked(nil)
		}
		l.mu.Unlock()
		testkit.Eventually(t, "most reports have arrived", func() bool { return sent-next.Load() < 1000 })
	}
	testkit.Eventually(t, "all reports have arrived", func() bool { return next.Load() == sent })
}

type receiverFunc func(wire.Report)

func (f receiverFunc) Report(r wire.Report) { f(r) }

func TestDirect_SendsSurviveABreak(t *testing.T) {
	n := newNetwork(t)
	var count atomic.Int64
	a, b := n.openDirect("a", nil), n.openDirect("b", func(in *Inbound) {
		if echo(in); in.OneWay {
			count.Add(1)
		}
	})
	connect(t, a, b)

	const sends = 3 * sendWindow
	path := currentPath(b, a)
	for i := range sends {
		if err := a.Send(t.Context(), b.ID(), &wire.Command{Kind: "x"}); err != nil {
			t.Fatal(err)
		}
		if i == sends/2 {
			path.stream.Close()
		}
	}
	testkit.Eventually(t, "all sends have run", func() bool { return count.Load() >= sends })
	if mustEcho(t, a, b, nil); count.Load() != sends {
		t.Fatalf("%d sends ran %d times", sends, count.Load())
	}
}

// plant installs conn as the direct connection from a to a peer with that name, without a handshake.
func plant(a *Endpoint, peer ID, name string, conn net.Conn) *directPath {
	l := a.linkTo(peer)
	p := newDirectPath(l)
	l.mu.Lock()
	l.direct.path = p
	l.mu.Unlock()

	l.handleSwitch(nil, []byte(name))
	go func() {
		defer close(p.done)
		p.finish(p.serve(conn))
	}()
	return p
}

// A connection that swallows everything, as behind a firewall that has forgotten it, delays commands
// but loses none, and holds up no other link.
func TestDirect_SilentConnectionIsGivenUp(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	a, b, c := n.openDirect("a", nil), n.open("b", echo), n.open("c", echo)
	listener, err := net.Listen("tcp", "127.0.0.1:0") // it never reads
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	p := plant(a, b.ID(), "b", conn)
	testkit.Eventually(t, "the planted connection is in use", func() bool { return currentPath(a, b) != nil })

	var calls sync.WaitGroup
	for range 16 { // more than the sockets hold
		calls.Go(func() { mustEcho(t, a, b, make([]byte, wire.MaxPayload)) })
	}
	mustEcho(t, a, c, nil)
	calls.Wait()

	if <-p.done; !errors.Is(context.Cause(p.ctx), errStalled) {
		t.Fatalf("the connection ended because %v", context.Cause(p.ctx))
	}
}

func TestDirect_PeerCannotSpeakForAnother(t *testing.T) {
	n := newNetwork(t)
	a := n.openDirect("a", func(in *Inbound) { t.Errorf("a command of %s ran", in.FromName()) })

	const peer = 7
	for _, header := range [][]byte{wire.AppendHeader(nil, peer+1, "b"), wire.AppendHeader(nil, peer, "hub")} {
		ours, theirs := net.Pipe()
		p := plant(a, peer, "b", ours)
		s := direct.NewStream(theirs, 0)
		s.Append(wire.AppendCommand(header, 0, 1, &wire.Command{Kind: "x"}))
		if err := s.Flush(0); err != nil {
			t.Fatal(err)
		}
		if <-p.done; !errors.Is(context.Cause(p.ctx), errImpostor) {
			t.Fatalf("the connection ended because %v", context.Cause(p.ctx))
		}
	}
}

func TestDirect_Ends(t *testing.T) {
	t.Parallel()
	t.Run("when it is no longer allowed", func(t *testing.T) {
		n := newNetwork(t)
		var refuse atomic.Bool
		a := n.openDirect("a", nil)
		b := n.openWith("b", broker.ConnConfig{URLs: n.s.URL()}, func(ID) bool { return !refuse.Load() }, echo)
		connect(t, a, b)

		refuse.Store(true)
		testkit.Eventually(t, "the connection has ended", func() bool { return a.Counters.Direct.Load()+b.Counters.Direct.Load() == 0 })
		mustEcho(t, a, b, nil)
	})

	t.Run("when it is idle", func(t *testing.T) {
		n := newNetwork(t)
		a, b := n.openDirect("a", nil), n.openDirect("b", echo)
		connect(t, a, b)

		testkit.Eventually(t, "everything is confirmed", func() bool { return !currentPath(a, b).stream.Unconfirmed() })
		for range idleSweeps + 1 {
			a.linkTo(b.ID()).sweepDirect(false)
		}
		testkit.Eventually(t, "the connection has ended", func() bool { return a.directPaths.Load()+b.directPaths.Load() == 0 })
		connect(t, a, b)
	})
}

func TestDirect_IsBounded(t *testing.T) {
	n := newNetwork(t)
	a := n.openDirect("a", nil)
	for id := range ID(maxDirect + 10) {
		l := a.linkTo(id + 1)
		l.mu.Lock()
		l.countPublishedLocked(directAfter)
		l.mu.Unlock()
	}
	if got := a.directPaths.Load(); got != maxDirect {
		t.Fatalf("%d offers are open, want %d", got, maxDirect)
	}
}

func TestMayDial(t *testing.T) {
	loopback, lan := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("192.0.2.1")
	for _, c := range []struct {
		here    netip.Addr
		address string
		want    bool
	}{
		{lan, "192.0.2.2:40000", true},
		{lan, "[2001:db8::2]:40000", true},
		{loopback, "192.0.2.2:40000", true},
		{loopback, "127.0.0.1:40000", true},
		{netip.Addr{}, "127.0.0.1:40000", true},
		{lan, "127.0.0.1:40000", false},
		{lan, "[::ffff:127.0.0.1]:40000", false},
		{lan, "192.0.2.2:22", false},
		{lan, "[fe80::1]:40000", false},
		{lan, "0.0.0.0:40000", false},
	} {
		if got := mayDial(c.here, netip.MustParseAddrPort(c.address)); got != c.want {
			t.Errorf("%v dials %s: %t", c.here, c.address, got)
		}
	}
}

func TestDirect_ClearOnlyOnLoopback(t *testing.T) {
	loopback := broker.Position{Address: netip.MustParseAddr("127.0.0.1")}
	withTLS := broker.Position{Address: loopback.Address, Encrypted: true}
	lan := netip.MustParseAddr("192.0.2.1")
	if needsTLS(loopback, loopback.Address) || !needsTLS(loopback, lan) || !needsTLS(withTLS, loopback.Address) {
		t.Error("needsTLS is wrong")
	}

	unencrypted := &direct.Offer{Address: netip.MustParseAddrPort("127.0.0.1:40000")}
	if _, err := takeOffer(t.Context(), withTLS, unencrypted); !errors.Is(err, errUnreachable) {
		t.Errorf("a node with TLS and an offer without: %v", err)
	}
}

// Commands that wait behind a write when the peer dies were never sent, and their callers learn that.
func TestDirect_UnwrittenCommandsNeverRan(t *testing.T) {
	n := newNetwork(t)
	a := n.openDirect("a", nil)

	for peer := ID(1); peer <= 20; peer++ { // the writer may find either its signal or the end first
		ours, theirs := net.Pipe()
		plant(a, peer, "b", ours)
		testkit.Eventually(t, "the planted connection is in use", a.linkTo(peer).sendsDirectly)

		if err := a.Send(t.Context(), peer, &wire.Command{Kind: "x"}); err != nil {
			t.Fatal(err)
		}
		if _, err := theirs.Read(make([]byte, 1)); err != nil { // the write has begun, and blocks
			t.Fatal(err)
		}
		w, ref, err := a.Ask(peer, &wire.Command{Kind: "x"}, testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}

		theirs.Close()
		var r wire.Report
		if a.Await(t.Context(), peer, w, ref, &r); r.Outcome != wire.NeverRan {
			t.Fatalf("outcome %v", r.Outcome)
		}
	}
}

package front

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A fakeCopy is a front, and plays its server.
type fakeCopy struct {
	*Front
	t              *testing.T
	control, chute *net.UnixConn
	said           chan string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func packetPair() (ours *net.UnixConn, theirs int) {
	fds := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0))
	return must(adoptSocket(fds[0])).(*net.UnixConn), fds[1]
}

func newCopy(t *testing.T, config Config) *fakeCopy {
	said := make(chan string, 100) // more than any test makes it say
	config.Local, config.Notify = netip.MustParseAddr("127.0.0.1"), func(line string) { t.Log(line); said <- line }
	config.Grace, config.Hold = cmp.Or(config.Grace, 2*testkit.Patience), cmp.Or(config.Hold, testkit.Patience)
	config.Doubt = testkit.Patience

	c := &fakeCopy{Front: must(Open(t.Context(), config)), t: t, said: said}
	c.start()
	t.Cleanup(func() {
		if c.control.Close(); !c.isClosing() {
			c.Close(t.Context()) // which has ended
		}
	})
	return c
}

func (c *fakeCopy) start() {
	control, fd := packetPair()
	c.control = control
	c.Attach(must(adoptSocket(fd)).(*net.UnixConn), func() string { return "" })
	receive(control)
}

// listen gives the front a new listener, and returns its address.
func (c *fakeCopy) listen(network, address string, description protocol.Listener) string {
	l := must(new(net.ListenConfig).Listen(c.t.Context(), network, address))
	if unix, ok := l.(*net.UnixListener); ok {
		unix.SetUnlinkOnClose(false)
		description.IsUnix = true
	}
	defer l.Close()

	if description.Address == "" {
		description.Address = l.Addr().String()
	}
	packet := protocol.Writer{protocol.ControlListener}
	packet.Listener(description)

	chute, fd := packetPair()
	defer syscall.Close(fd)
	c.chute = chute
	c.t.Cleanup(func() { chute.Close() })
	must(0, must(l.(syscall.Conn).SyscallConn()).Control(func(socket uintptr) {
		_, _, err := c.control.WriteMsgUnix(packet, syscall.UnixRights(int(socket), fd), nil)
		must(0, err)
	}))
	return l.Addr().String()
}

func (c *fakeCopy) enter(phase protocol.Phase) {
	must(c.control.Write([]byte{protocol.ControlPhase, byte(phase)}))
}

func (c *fakeCopy) hear(active, next []byte) {
	var doors protocol.Writer
	doors.Bytes(active)
	doors.Bytes(next)
	must(c.control.Write((&protocol.Message{Kind: protocol.Role, Body: doors}).Append([]byte{protocol.ControlRole})))
}

func (c *fakeCopy) serve() {
	c.hear(c.offer, nil)
	c.enter(protocol.Serves)
}

func (c *fakeCopy) standBy(active *fakeCopy) {
	c.hear(active.offer, nil)
	c.enter(protocol.StandsBy)
}

func (c *fakeCopy) awaitReason(part string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the reason "+part, func() bool {
		reason := c.WhyNotReady()
		return strings.Contains(reason, part) && (part != "" || reason == "")
	})
}

// accept takes a connection from the chute of the last listener, and returns the client's address too.
func (c *fakeCopy) accept() (conn net.Conn, remote string) {
	c.t.Helper()
	must(0, c.chute.SetReadDeadline(time.Now().Add(testkit.Patience)))
	packet, fds := receive(c.chute)
	if len(fds) != 1 {
		c.t.Fatal("no connection has come")
	}
	conn = limit(c.t, must(adoptSocket(fds[0])))
	setResetOnClose(conn.(stream), false) // as package net does before the program closes it
	return conn, (&protocol.Reader{Rest: packet[1:]}).Text()
}

// stop lets the server exit. The channel is closed when the front has finished its connections.
func (c *fakeCopy) stop() <-chan struct{} {
	c.control.Close()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.Close(c.t.Context())
	}()
	c.t.Cleanup(func() { <-closed })
	return closed
}

func (c *fakeCopy) expectLine(part string) {
	c.t.Helper()
	if line := testkit.Receive(c.t, "a line for the user", c.said); !strings.Contains(line, part) {
		c.t.Errorf("the front says %q, want %q", line, part)
	}
}

// doorOf returns a term in which a front with that offer is active.
func doorOf(t *testing.T, offer []byte) *term {
	door := &term{ctx: t.Context(), dials: make(chan struct{}, maxDials)}
	door.offer, _ = direct.ParseOffer(offer)
	return door
}

func anyArrival() arrival {
	return arrival{listeners: make([]protocol.Listener, 1), remote: "192.0.2.1:7", local: "192.0.2.2:80"}
}

func limit(t *testing.T, conn net.Conn) net.Conn {
	t.Cleanup(func() { conn.Close() })
	must(0, conn.SetDeadline(time.Now().Add(testkit.Patience)))
	return conn
}

func dial(t *testing.T, network, address string) net.Conn {
	return limit(t, must(new(net.Dialer).DialContext(t.Context(), network, address)))
}

func expectCarried(t *testing.T, from, to net.Conn) {
	t.Helper()
	must(from.Write([]byte("hello")))
	got := make([]byte, 5)
	if _, err := io.ReadFull(to, got); err != nil || string(got) != "hello" {
		t.Fatalf("%q has arrived: %v", got, err)
	}
}

// expectReset checks that a connection ends with an error, and not by a timeout or as if its data were whole.
func expectReset(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := conn.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "reset") {
		t.Fatalf("the connection reads %v, want a reset", err)
	}
}

func expectEnd(t *testing.T, conn io.Reader) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("the connection reads %d bytes and %v, want a clean end", n, err)
	}
}

const anyPort = "127.0.0.1:0"

func TestFront_ForwardsWhatHasWaitedAndClosesAtATakeOver(t *testing.T) {
	t.Parallel()
	active, standby := newCopy(t, Config{}), newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{})
	client := dial(t, "tcp", standby.listen("tcp", anyPort, protocol.Listener{}))

	standby.standBy(active)
	active.serve()
	server, remote := active.accept()
	if remote != client.LocalAddr().String() {
		t.Errorf("the client at %v seems to be at %v", client.LocalAddr(), remote)
	}
	expectCarried(t, client, server)
	expectCarried(t, server, client)
	standby.awaitReason("")

	// The former server stays silent, as on a lost machine.
	standby.hear(standby.offer, nil)
	expectReset(t, client)
}

func TestFront_ForwardsUnixSockets(t *testing.T) {
	t.Parallel()
	active, standby := newCopy(t, Config{}), newCopy(t, Config{})
	active.listen("unix", filepath.Join(t.TempDir(), "a"), protocol.Listener{})
	active.serve()
	standby.standBy(active)

	client := dial(t, "unix", standby.listen("unix", filepath.Join(t.TempDir(), "b"), protocol.Listener{}))
	server, _ := active.accept()
	expectCarried(t, client, server)
	standby.expectLine("a Unix socket cannot be reset")

	server.Close()
	expectEnd(t, client)
	testkit.Receive(t, "the end of the standby", standby.stop())
}

func TestFront_TurnsAwayAClientThatNoServerTakes(t *testing.T) {
	t.Parallel()
	c := newCopy(t, Config{Hold: 50 * time.Millisecond})
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", c.listen("tcp", anyPort, protocol.Listener{}))
	if err == nil {
		_, err = limit(t, conn).Read(make([]byte, 1))
	}
	if err == nil || !strings.Contains(err.Error(), "reset") {
		t.Errorf("the client gets %v, want a reset", err)
	}
}

func TestFront_CarriesHeldConnectionsToTheSuccessorAfterItsServersExit(t *testing.T) {
	t.Parallel()
	leaving, successor := newCopy(t, Config{}), newCopy(t, Config{})
	address := leaving.listen("tcp", anyPort, protocol.Listener{})
	successor.listen("tcp", anyPort, protocol.Listener{})
	leaving.hear(leaving.offer, successor.offer)
	leaving.enter(protocol.Drains)
	leaving.awaitReason("")
	client := dial(t, "tcp", address)

	closed := leaving.stop()
	must(client.Write([]byte("hello")))

	successor.serve()
	server, _ := successor.accept()
	must(io.ReadFull(server, make([]byte, 5)))
	expectCarried(t, server, client)
	server.Close()
	testkit.Receive(t, "the end of a front whose only connection is over", closed)
}

func TestFront_IsNotReadyWithoutAWayToTheActiveCopy(t *testing.T) {
	t.Parallel()
	unused := testkit.FreeAddrs(t, 1)[0]
	hidden, standby := newCopy(t, Config{Listen: anyPort, Announce: unused}), newCopy(t, Config{})
	standby.awaitReason("its server is starting")
	standby.standBy(hidden)
	standby.awaitReason("it does not reach the active copy at " + unused)

	other := newCopy(t, Config{})
	other.listen("tcp", anyPort, protocol.Listener{Functions: 1})
	other.listen("tcp", anyPort, protocol.Listener{Functions: 2})
	standby.listen("tcp", anyPort, protocol.Listener{Functions: 3})
	standby.standBy(other)
	standby.awaitReason("the active copy has none of its listeners")
}

func TestFront_OpensAListenerThatItsServerWouldOpenLater(t *testing.T) {
	t.Parallel()
	port := testkit.FreeAddrs(t, 1)[0]

	// The active copy is as if on another machine, where it has that port.
	active, standby := newCopy(t, Config{Listen: "127.0.0.2"}), newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{Requested: "tcp " + port, Address: port, IsLate: true})
	active.serve()
	standby.standBy(active)

	must(0, standby.control.SetReadDeadline(time.Now().Add(testkit.Patience)))
	packet, fds := receive(standby.control)
	if len(fds) != 1 || !strings.HasSuffix(string(packet), "tcp "+port) {
		t.Fatalf("the standby's server is offered %q, %v", packet, fds)
	}
	must(0, syscall.Close(fds[0]))

	client := dial(t, "tcp", port)
	server, _ := active.accept()
	expectCarried(t, client, server)
}

func TestDoor_RefusesStrangersAndConnectionsWithoutAnAddress(t *testing.T) {
	t.Parallel()
	active := newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{})
	active.serve()

	door, stranger, whole := doorOf(t, active.offer), doorOf(t, active.offer), anyArrival()
	stranger.offer.Secret = make([]byte, len(door.offer.Secret))
	if _, err := stranger.forward(t.Context(), whole, nil); err == nil {
		t.Error("a connection without the secret is taken")
	}
	if _, err := door.forward(t.Context(), arrival{listeners: whole.listeners, local: whole.local}, nil); err == nil {
		t.Error("a connection without the client's address is taken")
	}

	far := must(door.forward(t.Context(), whole, nil))
	defer far.reset()
	if _, remote := active.accept(); remote != whole.remote {
		t.Errorf("the server's first connection is from %q", remote)
	}
}

func TestDoor_IsDialledOnlyForSomeClientsAtOnce(t *testing.T) {
	t.Parallel()
	active := newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{})
	active.serve()

	door, a := doorOf(t, active.offer), anyArrival()
	door.dials = make(chan struct{}, 1)

	// A connection that a server has taken leaves room for the next handshake, and one that is under way does not.
	defer must(door.forward(t.Context(), a, nil)).reset()
	door.dials <- struct{}{}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := door.forward(ctx, a, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the next client gets %v, want a wait", err)
	}
}

func TestDoor_IsNotHeldUpByIdleConnections(t *testing.T) {
	active := newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{})
	active.serve()

	// If each kept its place until its handshake timed out, these would outlast the standby's handshake.
	for range 3 * maxHandshakes {
		if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", active.door.Addr().String()); err == nil {
			limit(t, conn)
		}
	}
	far, err := doorOf(t, active.offer).forward(t.Context(), anyArrival(), nil)
	if err != nil {
		t.Fatal(err)
	}
	far.reset()
}

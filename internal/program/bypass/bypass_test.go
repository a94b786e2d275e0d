package bypass

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A testRun is a direct run whose processes are played by the test.
type testRun struct {
	t      *testing.T
	hub    *hub.Hub
	config relay.Config
	home   *Home
	link   launch.Link
	main   *fakeProcess

	rights, token string // the hub's file, and the access token of the launchers; both may be empty

	mu   sync.Mutex
	said strings.Builder
}

func startRun(t *testing.T, lease time.Duration, place direct.Place) *testRun {
	return (&testRun{t: t}).start(lease, place)
}

func (r *testRun) start(lease time.Duration, place direct.Place) *testRun {
	t := r.t
	r.config = relay.Config{Hub: testkit.FreeAddrs(t, 1)[0], Name: "render", Build: "one", Role: relay.Home, TTL: lease, Token: r.token}
	r.startHub()
	t.Cleanup(func() { r.hub.Close() })

	config := r.config
	config.Notify = func(line string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.said.WriteString(line + "\n")
	}
	var err error
	r.home, err = Open(t.Context(), config, place, host.New())
	must.OK(t, err)
	t.Cleanup(r.home.Close)

	var conn net.Conn
	r.main, conn = newFakeProcess(t)
	r.link = r.home.Attach(conn, Label{Load: func() (time.Duration, int64) { return 0, 0 }})
	return r
}

func (r *testRun) startHub() {
	var err error
	r.hub, err = hub.Start(r.t.Context(), hub.Config{Listen: r.config.Hub, Rights: r.rights, TTL: testkit.TTL, Logger: slog.New(slog.DiscardHandler)})
	must.OK(r.t, err)
}

func (r *testRun) awaitSaid(text string) {
	r.t.Helper()
	testkit.Eventually(r.t, "home says "+text, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return strings.Contains(r.said.String(), text)
	})
}

// findLobby returns the configuration with which a member that reaches the hub at an address enters the lobby.
func (r *testRun) findLobby(address string) relay.Config {
	config := r.config
	config.Hub, config.Role, config.ProcessName, config.Host = address, relay.Member, "m", "far"
	conn, _ := net.Pipe()
	_, err := relay.Attach(r.t.Context(), config, conn)
	lobby, ok := errors.AsType[*relay.BypassError](err)
	if !ok {
		r.t.Fatalf("the hub has not sent a member on to home: %v", err)
	}
	config.Build = lobby.Build
	return config
}

// join adds a member, and returns when home has greeted it.
func (r *testRun) join(address string) (*Member, *fakeProcess) {
	p, conn := newFakeProcess(r.t)
	m, err := Join(r.t.Context(), r.findLobby(address), conn, true)
	must.OK(r.t, err)
	r.t.Cleanup(m.Close)

	must.Equal(r.t, "the process that has joined", r.main.await(protocol.Joined).Process, m.Number())
	r.main.send(protocol.Message{Kind: protocol.Greeting, Process: m.Number()})
	p.await(protocol.Greeting)
	return m, p
}

// exchange checks that a member and home hear each other.
func (r *testRun) exchange(m *Member, p *fakeProcess) {
	r.t.Helper()
	text := strings.Repeat("text", 1<<18)
	p.send(protocol.Message{Kind: protocol.Notice, Process: protocol.Home, Body: []byte(text)})
	r.main.send(protocol.Message{Kind: protocol.Notice, Process: m.Number(), Body: r.main.await(protocol.Notice).Body})
	if string(p.await(protocol.Notice).Body) != text {
		r.t.Fatal("a notice has changed on its way")
	}
}

type fakeProcess struct {
	t        *testing.T
	conn     net.Conn
	messages chan protocol.Message // closed at the end of the link
}

func newFakeProcess(t *testing.T) (*fakeProcess, net.Conn) {
	conn, link := net.Pipe()
	p := &fakeProcess{t: t, conn: conn, messages: make(chan protocol.Message, 100)} // no test sends more
	t.Cleanup(func() { _ = p.conn.Close() })

	go func() {
		defer close(p.messages)
		for {
			header := make([]byte, protocol.HeaderSize)
			if _, err := io.ReadFull(p.conn, header); err != nil {
				return
			}
			frame := make([]byte, protocol.FrameSize(header))
			copy(frame, header)
			var m protocol.Message
			if _, err := io.ReadFull(p.conn, frame[protocol.HeaderSize:]); err != nil || !m.Parse(frame) {
				return
			}
			p.messages <- m
		}
	}()
	return p, link
}

func (p *fakeProcess) send(m protocol.Message) {
	_, err := p.conn.Write(m.Append(nil))
	must.OK(p.t, err)
}

// await returns the next message of a kind. Kind 0 is the end of the link.
func (p *fakeProcess) await(kind protocol.Kind) protocol.Message {
	p.t.Helper()
	for {
		switch m := testkit.Receive(p.t, "a message", p.messages); m.Kind {
		case kind:
			return m
		case 0, protocol.End:
			p.t.Fatalf("the link or the run has ended before a message of kind %d: %s", kind, m.Body)
		default:
		}
	}
}

func TestMember_GetsTheResult(t *testing.T) {
	t.Parallel()
	r := startRun(t, 0, direct.Place{})
	m, p := r.join(r.config.Hub)
	r.exchange(m, p)

	r.link.End(7, "bye")
	p.await(protocol.End)
	must.OK(t, p.conn.Close())
	testkit.Receive(t, "the end of the link", m.Drained())
	m.Left()
	testkit.Eventually(t, "the member has the result", func() bool { code, text := m.Result(); return code == 7 && text == "bye" && m.Err() == nil })
}

// A process whose link breaks exits with a code, which must not be taken for a failure of the program.
func TestMember_ABrokenConnectionIsALoss(t *testing.T) {
	t.Parallel()
	r := startRun(t, 0, direct.Place{})
	for purpose := range purposes {
		m, p := r.join(r.config.Hub)
		chunks, _ := net.Pipe()
		m.ServeChunks(chunks)

		_ = m.conns[purpose].Close()
		p.await(0)
		m.End(protocol.ExitFatal, "the connection to the hub is lost")
		must.Equal(t, "the process that is gone", r.main.await(protocol.Left).Process, m.Number())
		must.Fail(t, m.Err(), ErrCutOff)
	}
	r.exchange(r.join(r.config.Hub))
}

func TestHome_DropsAMemberThatTheHubDoesNotAdmit(t *testing.T) {
	t.Parallel()
	r := startRun(t, testkit.ShortTTL, direct.Place{})
	toHub := testnats.NewLink(t, r.config.Hub)
	m, p := r.join(toHub.Addr())

	toHub.Cut()
	must.Equal(t, "the process that is gone", r.main.await(protocol.Left).Process, m.Number())
	r.awaitSaid("member m on far: it has lost contact with the hub")
	p.await(0)
}

func TestHome_DropsASilentMember(t *testing.T) {
	t.Parallel()
	r := startRun(t, testkit.ShortTTL, direct.Place{})
	m, _ := r.join(r.config.Hub)

	m.control.mu.Lock()
	defer m.control.mu.Unlock()
	must.Equal(t, "the process that is gone", r.main.await(protocol.Left).Process, m.Number())
	r.awaitSaid("member m on far: it has been silent")
}

func TestHome_OutlivesItsHub(t *testing.T) {
	t.Parallel()
	r := startRun(t, 0, direct.Place{})
	m, p := r.join(r.config.Hub)
	first := r.home.Lobby()

	r.hub.Close()
	r.exchange(m, p)
	r.startHub()
	testkit.Eventually(t, "the member is in a new lobby", func() bool {
		r.home.mu.Lock()
		defer r.home.mu.Unlock()
		return r.home.seat != nil && r.home.seat.Process != first && r.home.guests[m.ticket].inLobbyAs != 0
	})
	r.exchange(m, p)
	r.exchange(r.join(r.config.Hub))
}

func TestHome_EndsWhenItsRightIsRevoked(t *testing.T) {
	t.Parallel()
	r := &testRun{t: t, rights: filepath.Join(t.TempDir(), "rights.yaml"), token: "the-token-of-the-run"}
	must.OK(t, os.WriteFile(r.rights, []byte("ann: {may: join, nodes: '*', token: "+r.token+"}"), 0o600))
	r.start(testkit.ShortTTL, direct.Place{})

	must.OK(t, os.WriteFile(r.rights, []byte("{}"), 0o600))
	r.main.await(protocol.End)
	testkit.Receive(t, "the end of the run", r.home.coordinator.Done())
	if code, text := r.home.coordinator.Result(); code != protocol.ExitFatal || !strings.Contains(text, "no longer admits this run") {
		t.Fatalf("the run has ended with %d and %q", code, text)
	}
}

func TestHome_ATicketServesOneMember(t *testing.T) {
	t.Parallel()
	r := startRun(t, 0, direct.Place{})
	m, p := r.join(r.config.Hub)
	offer, err := r.home.doors.offerFor(t.Context(), netip.MustParseAddr("127.0.0.1"), netip.Addr{})
	must.OK(t, err)

	for _, ticket := range []string{m.ticket, strings.Repeat("A", ticketSize)} {
		if _, err := (&Member{ticket: ticket}).dial(t.Context(), &offer, forLink); err == nil {
			t.Errorf("home has taken the ticket %q", ticket)
		}
	}
	r.exchange(m, p)
}

func TestJoin_NamesAnUnreachableHome(t *testing.T) {
	t.Parallel()
	nowhere := testkit.FreeAddrs(t, 1)[0]
	r := startRun(t, 0, direct.Place{Listen: "127.0.0.1:0", Announce: nowhere})

	_, conn := newFakeProcess(t)
	_, err := Join(t.Context(), r.findLobby(r.config.Hub), conn, true)
	must.Fail(t, err, ErrUnreachable, nowhere, "DISTGEAR_ANNOUNCE")
	r.awaitSaid("member m on far: it cannot connect to home at " + nowhere)
	must.Equal(t, "arrivals", r.home.Arrivals(), 0)
}

func TestOpen_RefusesAnOlderHub(t *testing.T) {
	t.Parallel()
	url := testnats.Start(t, "").ClientURL()
	older, err := broker.Dial(t.Context(), broker.ConnConfig{URLs: url})
	must.OK(t, err)
	defer older.Close()

	// This is how a hub of release 0.4.0 answers.
	answer, _ := json.Marshal(proto.ProgramAnswer{Prefix: "dg.default.memory.1", TTL: 3000, Level: proto.MinLevel - 1, Capabilities: proto.AllCapabilities()})
	_, err = older.Subscribe(ledger.ProgramQuerySubject("dg.default"), func(data []byte) {
		var query proto.ProgramQuery
		if json.Unmarshal(data, &query) == nil {
			_ = older.Publish(ledger.ProgramAnswerSubject("dg.default", query.ID), answer)
		}
	})
	must.OK(t, err)

	coordinator := host.New()
	defer coordinator.Close()
	_, err = Open(t.Context(), relay.Config{Hub: url, Name: "render", Build: "one", Role: relay.Home}, direct.Place{}, coordinator)
	must.Fail(t, err, relay.ErrRefused)
}

func TestOpen_NamesABadAddress(t *testing.T) {
	for place, variable := range map[direct.Place]string{
		{Listen: "127.0.0.1:99999"}:                          "DISTGEAR_FORWARD",
		{Listen: "127.0.0.1:0", Announce: "127.0.0.1:99999"}: "DISTGEAR_ANNOUNCE",
	} {
		if _, err := Open(t.Context(), relay.Config{}, place, nil); err == nil || !strings.Contains(err.Error(), variable) {
			t.Errorf("%+v: the error %v does not name %s", place, err, variable)
		}
	}
}

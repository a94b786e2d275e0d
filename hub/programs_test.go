package hub_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

// programHub is a hub with a token and a directory, and the configuration of a run on it.
type programHub struct {
	*hub.Hub
	cfg hub.Config
	run relay.Config
}

func newProgramHub(t testing.TB, durable bool) *programHub {
	h := &programHub{cfg: hub.Config{Listen: testkit.FreeAddrs(t, 1)[0], Token: "secret", Dir: t.TempDir(), TTL: testkit.TTL, Logger: quiet()}}
	h.start(t)
	t.Cleanup(func() { h.Close() })
	h.run = relay.Config{Hub: h.cfg.Listen, Token: "secret", Name: "render", Build: "one", Durable: durable, TTL: 3 * testkit.TTL}
	return h
}

func (h *programHub) start(t testing.TB) {
	// A process that another test is starting keeps a closed listener open until its exec.
	var started *hub.Hub
	var err error
	testkit.Eventually(t, "the port is free", func() bool {
		started, err = hub.Start(t.Context(), h.cfg)
		return err == nil || !strings.Contains(err.Error(), "address already in use")
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Hub = started
}

func inMemoryAndDurable(t *testing.T, test func(*testing.T, *programHub)) {
	for name, durable := range map[string]bool{"memory": false, "durable": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newProgramHub(t, durable))
		})
	}
}

type relayed struct {
	*protocoltest.Peer
	*relay.Process
}

func attachProcess(t testing.TB, cfg relay.Config) relayed {
	t.Helper()
	peer, conn := protocoltest.Pipe(t)
	p, err := relay.Attach(t.Context(), cfg, conn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return relayed{peer, p}
}

func attachPair(t testing.TB, homeConfig, memberConfig relay.Config) (home, member relayed) {
	t.Helper()
	home, member = attachProcess(t, homeConfig), attachProcess(t, memberConfig)
	home.Expect(protocol.Welcome)
	home.Admit(member.Peer)
	return home, member
}

func (p relayed) expectResult(t *testing.T, wantCode int, part string, wantErr error) {
	t.Helper()
	testkit.Receive(t, "the end of the relay", p.Done())
	if code, text := p.Result(); code != wantCode || !strings.Contains(text, part) || !errors.Is(p.Err(), wantErr) {
		t.Errorf("the result is %d, %q, %v; want %d, %q, %v", code, text, p.Err(), wantCode, part, wantErr)
	}
}

// exchangeCommits sends commits both ways, and calls disturb at random moments while they travel.
func exchangeCommits(t *testing.T, home, member relayed, disturbances int, disturb func()) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	const perRound = 100
	body := func(i int) []byte { return bytes.Repeat([]byte{byte(i), byte(i >> 8), 0}, 1<<(i%17)) }
	var senders sync.WaitGroup
	defer senders.Wait()
	for round := range disturbances + 1 {
		for _, p := range []relayed{home, member} {
			senders.Go(func() {
				for i := range perRound {
					p.Send(protocol.Message{Kind: protocol.Commit, Body: body(round*perRound + i)})
				}
			})
		}

		moment := random.IntN(perRound / 2)
		for i := range perRound {
			if i == moment && round < disturbances {
				disturb()
			}
			for _, p := range []relayed{home, member} {
				if !bytes.Equal(p.Expect(protocol.Commit).Body, body(round*perRound+i)) {
					t.Fatalf("process %d: commit %d of round %d is wrong", p.Number(), i, round)
				}
			}
		}
		senders.Wait()
	}
	home.Sync()
	member.Sync()
}

func TestPrograms_NameIsUsedAgain(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		var all []relayed
		for _, h.run.Build = range []string{"one", "two"} {
			home, member := attachPair(t, h.run, h.run)
			all = append(all, home, member)
			member.Leave()
			member.Expect(protocol.Leave)
			member.Send(protocol.Message{Kind: protocol.Commit, Body: []byte("last")})
			member.Conn.Close()
			<-member.Drained()

			member.End(-1, "over")
			home.Expect(protocol.Commit)
			home.Expect(protocol.End)
			home.expectResult(t, -1, "over", nil)
		}

		for _, p := range all {
			p.Close()
		}
		awaitNoPrograms(t, h)
	})
}

func awaitNoPrograms(t *testing.T, h *programHub) {
	t.Helper()
	testkit.Eventually(t, "the hub keeps no sessions and objects", func() bool { return h.ProgramsInMemory() == 0 })
}

func TestPrograms_Refusals(t *testing.T) {
	t.Parallel()
	forgetful, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Token: "secret", Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(forgetful.Close)

	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		home := attachProcess(t, h.run)
		home.Expect(protocol.Welcome)
		for want, change := range map[string]func(*relay.Config){
			`build "one", and this is build "two"`: func(c *relay.Config) { c.Build = "two" },
			"running already":                      func(c *relay.Config) { c.Role = relay.Home },
			"start all of them alike":              func(c *relay.Config) { c.Durable = !c.Durable },
			"nothing outlives this hub":            func(c *relay.Config) { c.Hub, c.Durable = forgetful.URL(), true },
			"token":                                func(c *relay.Config) { c.Token = "wrong" },
			"the name has 0 bytes":                 func(c *relay.Config) { c.Name = "" },
			`no hub of the cluster "other"`:        func(c *relay.Config) { c.Cluster, c.ConnectTimeout = "other", testkit.ShortTTL },
		} {
			cfg := h.run
			change(&cfg)
			peer, conn := protocoltest.Pipe(t)
			if _, err := relay.Attach(t.Context(), cfg, conn); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
			peer.ExpectEOF()
		}
		home.Sync()
	})
}

func TestPrograms_DurableAtThreeHubsNeedsDirectories(t *testing.T) {
	t.Parallel()
	url := hubsWithoutFiles(t, testkit.FreeAddrs(t, 3), "")[0].URL()

	_, conn := protocoltest.Pipe(t)
	_, err := relay.Attach(t.Context(), relay.Config{Hub: url, Name: "render", Build: "one", Durable: true, TTL: 3 * testkit.TTL}, conn)
	if err == nil || !strings.Contains(err.Error(), "--dir data") {
		t.Errorf("got %v", err)
	}
}

func TestPrograms_MemberWaitsForHome(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	early := h.run
	early.Role = relay.Member
	results := make(chan error)
	wait := func(ctx context.Context) {
		_, conn := protocoltest.Pipe(t)
		p, err := relay.Attach(ctx, early, conn)
		if err == nil {
			p.Lost()
		}
		results <- err
	}

	go wait(t.Context())
	impatient, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	go wait(impatient)
	if err := <-results; err == nil {
		t.Fatal("a member was admitted without a home")
	}

	home := attachProcess(t, h.run)
	if err := <-results; err != nil || home.Number() != protocol.Home {
		t.Fatalf("home is process %d; the member: %v", home.Number(), err)
	}
	home.Expect(protocol.Welcome)
	home.Expect(protocol.Joined)
	home.Expect(protocol.Left)
	home.Sync()
}

// At full length the frame is larger than a session's outbox, and spans a snapshot of the ledger.
func TestPrograms_LargeFrame(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		home, member := attachPair(t, h.run, h.run)
		body := make([]byte, testkit.Sized(9, 80)<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(body)
		home.Send(protocol.Message{Kind: protocol.Commit, Body: body})
		if h.run.Durable {
			h.Close()
			h.start(t)
		}
		if !bytes.Equal(member.Expect(protocol.Commit).Body, body) {
			t.Error("the frame has changed")
		}
	})
}

func TestPrograms_OnceAndInOrderAcrossReconnects(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		link := testnats.NewLink(t, h.cfg.Listen)
		h.run.Hub = link.Addr()
		home, member := attachPair(t, h.run, h.run)
		exchangeCommits(t, home, member, testkit.Sized(3, 30), func() { link.Cut(); link.Heal() })
	})
}

func TestPrograms_CutMemberIsLostAndFenced(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		link, remote := testnats.NewLink(t, h.cfg.Listen), h.run
		remote.Hub, remote.TTL = link.Addr(), testkit.ShortTTL
		home, member := attachPair(t, h.run, remote)
		home.Send(protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{{ID: 1, To: 2}}})
		member.Expect(protocol.Start)

		link.Cut()
		member.Send(protocol.Message{Kind: protocol.Commit, Body: []byte("never seen")})
		member.ExpectEOF()
		member.expectResult(t, protocol.ExitFatal, "lost contact with the hub", relay.ErrFenced)
		<-member.Drained()
		home.Expect(protocol.Left)
		home.Expect(protocol.Start)

		link.Heal()
		member.End(1, "never seen")
		home.Sync()
	})
}

func TestPrograms_RunInMemoryEndsWithItsHub(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	h.run.TTL = testkit.ShortTTL
	home, member := attachPair(t, h.run, h.run)
	h.Close()
	h.start(t)
	for _, p := range []relayed{home, member} {
		p.ExpectEOF()
		p.expectResult(t, protocol.ExitFatal, "the hub has ended", relay.ErrFenced)
	}
}

func TestPrograms_DurableRunOutlivesRestarts(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	home, member := attachPair(t, h.run, h.run)
	exchangeCommits(t, home, member, testkit.Sized(2, 16), func() { h.Close(); h.start(t) })
}

func TestPrograms_DurableRunOutlivesATakeOver(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	hubs := threeHubs(t)
	run := relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL(), Name: "render", Build: "one", Durable: true, TTL: 3 * testkit.TTL}
	home, member := attachPair(t, run, run)
	exerciseStore(home, 1, func() {
		exchangeCommits(t, home, member, 1, func() { hubs[max(slices.IndexFunc(hubs, (*hub.Hub).Writer), 0)].Close() })
	})
	home.Admit(attachProcess(t, run).Peer)
}

func BenchmarkPrograms_RoundTrip(b *testing.B) {
	for _, name := range []string{"memory", "durable"} {
		b.Run(name, func(b *testing.B) {
			home := attachProcess(b, newProgramHub(b, name == "durable").run)
			home.Expect(protocol.Welcome)
			for b.Loop() {
				home.Sync()
			}
		})
	}
}

func TestCopiesState_IsStoredOrRefused(t *testing.T) {
	t.Parallel()
	start := func(cfg hub.Config) string {
		cfg.Logger = quiet()
		h, err := hub.Start(within(t), cfg)
		succeed(t, err)
		t.Cleanup(h.Close)
		return h.URL()
	}

	for name, url := range map[string]string{
		"one hub":    start(hub.Config{Listen: "127.0.0.1:0"}),
		"three hubs": hubsWithoutFiles(t, testkit.FreeAddrs(t, 3), "")[0].URL(),
	} {
		t.Run(name, func(t *testing.T) {
			run := relay.Config{Hub: url, Name: "shop", Build: "one"}
			expectRefusalOf(t, run, relay.Copy, "--dir data")

			if _, err := beginTransfer(t, joinAsOperator(t, run), status.BeginImport, "notes"); err == nil || !strings.Contains(err.Text, "--dir data") {
				t.Errorf("an import: %v", err)
			}
		})
	}
}

//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCopies_Leases(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/semantics")
	for name, test := range map[string]func(*testing.T, copiedServer, *programHub){
		"cut": cutCopiesAnswerNothingStale, "restart": copiesOutliveARestart,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server, newProgramHub(t, true))
		})
	}
}

func cutCopiesAnswerNothingStale(t *testing.T, s copiedServer, h *programHub) {
	// Two leases must last while three processes start and answer, which on a busy machine can stall for seconds.
	link, remote := testnats.NewLink(t, h.cfg.Listen), h.run
	remote.Hub, remote.TTL = link.Addr(), 3*testkit.ShortTTL
	near, told := s.withStateAt(h.run).start(t), s.withStateAt(remote).start(t)

	// This copy hears nothing of the loss, as if its launcher stood still. Only its lease can stop it.
	mute := &muteHub{Hub: relayOfCopies(remote)}
	s.options.Hub = mute
	untold := s.start(t)
	for _, c := range []*runningCopy{near, told, untold, told} {
		c.expect(t, "read", "100 0 8")
	}

	mute.muted.Store(true)
	link.Cut()
	near.expect(t, "move 30", "ok")
	if got := untold.ask("read"); got == "100 0 8" {
		t.Error("a copy has answered from a read lock that it has lost")
	}
	untold.awaitExit(t, 128+int(syscall.SIGKILL))

	told.awaitExit(t, protocol.ExitFatal)
	told.stderr.await(t, "lost contact with the hub")
	told.stderr.await(t, "the link was cut")
}

func copiesOutliveARestart(t *testing.T, s copiedServer, h *programHub) {
	s = s.withStateAt(h.run)
	a, b := s.start(t), s.start(t)
	b.expect(t, "move 1", "ok")
	a.expect(t, "move 1", "ok")

	h.Close()
	b.send("move 1")
	h.start(t)
	if got := b.answer(); got != "ok" {
		t.Fatalf("move: %s", got)
	}
	a.expect(t, "read", "97 3 8")
}

// A muteHub lets nothing reach its copy once it is muted, not even the end of the link.
type muteHub struct {
	launch.Hub

	muted atomic.Bool
}

func (h *muteHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	return h.Hub.Attach(ctx, muteConn{conn, &h.muted})
}

type muteConn struct {
	net.Conn

	muted *atomic.Bool
}

func (c muteConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c muteConn) Close() error {
	if c.muted.Load() {
		return nil
	}
	return c.Conn.Close()
}

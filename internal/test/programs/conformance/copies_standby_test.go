//go:build linux && (amd64 || arm64)

package conformance

// This file tests servers with one active copy. Package front has the tests of forwarding that need no woven program.

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// startWithRole starts a copy of testdata/copies/standby, and waits until it is ready.
func (s copiedServer) startWithRole(t *testing.T, args ...string) (*runningCopy, launch.Role) {
	opened := make(chan launch.Role, 1) // it gets one value
	s.options.Standby.Opened = func(role launch.Role) { opened <- role }
	c, role := s.spawn(t, args...), testkit.Receive(t, "the role of a copy", opened)
	testkit.Eventually(t, "the copy is ready", func() bool { return role.WhyNotReady() == "" })
	c.stdout.await(t, "\n")
	return c, role
}

func TestStandby_ForwardsAndTakesOver(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/standby").withNewState(t)
	first, _ := s.startWithRole(t)
	second, role := s.startWithRole(t, "flush")
	frozenAt := time.Now().UnixNano()
	if role.WhyNotActive() == "" {
		t.Fatal("the second copy is active")
	}

	// The server sees the client as if that had come to it, at the listener that corresponds.
	client := second.dial(t)
	client.expect(t, "pid", fmt.Sprint(first.process.Pid))
	client.expect(t, "who", fmt.Sprint("public ", client.conn.LocalAddr(), " ", client.conn.RemoteAddr(), " <nil>"))
	client.expect(t, "add", "1")

	halfClosed := second.dial(t)
	halfClosed.send("rest\n12345")
	must(t, halfClosed.conn.(*net.TCPConn).CloseWrite())
	if got := halfClosed.answer(); got != "6 <nil>" {
		t.Errorf("the answer after a half close is %q", got)
	}

	// The ticker has seen the start-up state until the freeze, and must never see it again.
	first.kill(t)
	second.dial(t).expect(t, "add", "2")
	if got := client.ask("add"); got == "3" {
		t.Error("a connection has outlived its server")
	}
	second.stderr.await(t, "flush 2 ")
	for line := range strings.Lines(second.stderr.String()) {
		var at int64
		if _, err := fmt.Sscanf(line, "flush 0 %d", &at); err == nil && at > frozenAt {
			t.Fatal("the standby has flushed its start-up state after the freeze")
		}
	}
	if reason := role.WhyNotActive(); reason != "" {
		t.Errorf("the second copy is not active: %s", reason)
	}
}

func TestStandby_EndsWithoutItsShutdownCode(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/standby").withNewState(t)
	active, _ := s.startWithRole(t)
	standby, _ := s.startWithRole(t)

	// The client waits for an answer, so its connection outlasts the standby's server.
	client := standby.dial(t)
	client.expect(t, "add", "1")
	client.send("rest")
	must(t, standby.process.Signal(syscall.SIGTERM))
	testkit.Eventually(t, "the exit of the standby's server", func() bool { return standby.process.Signal(syscall.Signal(0)) != nil })
	must(t, client.conn.(*net.TCPConn).CloseWrite())
	if got := client.answer(); got != "0 <nil>" {
		t.Errorf("the last answer is %q", got)
	}

	if standby.awaitExit(t, 0); strings.Contains(standby.stdout.String(), "shutdown") {
		t.Error("the standby has run its shutdown code")
	}
	active.dial(t).expect(t, "add", "2")
}

func TestStandby_AStateChangesItsMode(t *testing.T) {
	t.Parallel()
	one := buildCopies(t, "testdata/copies/standby").withNewState(t)
	all := one
	all.sharing.Active = ""

	first := all.start(t)
	first.expect(t, "add", "1")
	second := one.start(t)
	second.stderr.await(t, "it waits until all copies have stopped that were built without active: one")
	second.send("add")
	first.expect(t, "add", "2")
	first.kill(t)
	if got := second.answer(); got != "3" {
		t.Fatalf("the connection that has waited gets %q", got)
	}

	third := all.start(t)
	third.stderr.await(t, "this copy waits until the active copy has stopped")
	second.expect(t, "add", "4")
	second.kill(t)
	third.expect(t, "add", "5")
}

func TestStandby_EndsWhenItsBuildCouldNotTakeOver(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	withRoot := buildCopies(t, "testdata/copies/standby").withNewState(t)
	first, other := withRoot, withRoot
	first.sharing.Roots, other.sharing.Roots = nil, nil
	other.options.Binary = buildCopies(t, "testdata/copies/standby", "-gcflags=-N").options.Binary

	active, _ := first.startWithRole(t)
	early, _ := other.startWithRole(t)
	successor, _ := withRoot.startWithRole(t)
	early.dial(t).expect(t, "add", "1")

	// The successor adds its root to the state, which a standby and a new copy both lack. After a kill, the hub would
	// prefer the other build.
	must(t, active.process.Signal(syscall.SIGTERM))
	testkit.Receive(t, "the exit of the active copy", active.exit)
	successor.dial(t).expect(t, "add", "1")
	for _, refused := range []*runningCopy{early, other.spawn(t)} {
		refused.awaitExit(t, protocol.ExitRefused)
		refused.stderr.await(t, "main.count")
	}
}

func TestStandby_EndsWhenItsRootsHoldOtherKindsOfObjects(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/standby").withNewState(t)
	active, _ := s.startWithRole(t)

	for variable, root := range map[string]string{"DEEPER": "main.queue", "LIST": "main.store"} {
		other := s
		other.options.Env = []string{variable + "=1"}
		refused := other.spawn(t)
		refused.awaitExit(t, protocol.ExitRefused)
		refused.stderr.await(t, root+" holds another type, or a channel of another capacity")
	}
	active.dial(t).expect(t, "add", "1")
}

func TestStandby_IsNotReadyIfItsBuildHasDiedOnTakingOver(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	old := buildCopies(t, "testdata/copies/standby").withNewState(t)
	faulty := old
	faulty.options.Binary = buildCopies(t, "testdata/copies/standby", "-gcflags=-N").options.Binary
	faulty.options.Env = []string{"DIES=1"}

	active, _ := old.startWithRole(t)
	survivor, _ := old.startWithRole(t)
	_, role := faulty.startWithRole(t)
	last, _ := faulty.startWithRole(t)
	active.dial(t).expect(t, "add", "1")

	must(t, active.process.Signal(syscall.SIGTERM))
	last.awaitExit(t, 1)
	survivor.dial(t).expect(t, "pid", fmt.Sprint(survivor.process.Pid))
	testkit.Eventually(t, "the rollout stops", func() bool { return strings.Contains(role.WhyNotReady(), "its build has died on taking over") })
}

func TestStandby_SaysThatDatagramsAreNotForwarded(t *testing.T) {
	t.Parallel()
	s, address := buildCopies(t, "testdata/copies/standby").withNewState(t), testkit.FreeAddrs(t, 1)[0]
	s.options.Env = []string{"UDP=" + address}
	s.spawn(t).stderr.await(t, "a standby does not forward what comes to udp "+address)

	s.options.Env = []string{"INHERITED_UDP=yes"}
	s.spawn(t).stderr.await(t, "a standby does not forward what comes to udp 127.0.0.1:")
}

func TestStandby_TheWatchdogEndsACopyThatHangs(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/standby").withNewState(t)
	address := testkit.FreeAddrs(t, 1)[0]

	hanging := s
	hanging.options.Env = []string{"ADDRESS=" + address}
	hanging.options.Standby = launch.Standby{Watchdog: "http://" + address + "/hang?key=secret", WatchdogTimeout: 100 * time.Millisecond}
	c := hanging.spawn(t)
	c.awaitExit(t, 128+9)
	c.stderr.await(t, "has failed 3 probes of DISTGEAR_WATCHDOG")
	if strings.Contains(c.stderr.String(), "secret") {
		t.Error("the log has the query of the URL")
	}
}

//go:build linux && (amd64 || arm64)

package conformance

// This file kills the hub, and freezes an heir, in the middle of an inheritance. The closures of testdata/copies/duties/gates.go
// wait until a test admits them, so the test knows how many have run.

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A copy owes so many removals, and twice gatedPairs of timers. That makes their table and the map of names large ones.
const (
	gatedClients, gatedPairs = 10, 300
	gatedDuties              = gatedClients + 2*gatedPairs
)

func TestInheriting_TheHubIsKilled(t *testing.T) {
	testkit.Long(t, "it builds the command, to run hubs as processes")
	t.Parallel()
	tool := filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear")
	server := buildCopies(t, "testdata/copies/duties")

	for _, mode := range sample(t, 1, []string{"all", "one"}) {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hubs := startHubProcesses(t, tool, 1)
			s := server.withStateAt(relay.Config{Hub: hubs.addresses[0], Name: "duties", Build: "one", Durable: true, TTL: testkit.TTL, Patience: time.Hour})
			s.sharing.Active = mode

			first := s.start(t)
			first.oweGatedWork(t)
			first.kill(t)

			// The heir may be at any step by now, such as the reading of the timers.
			heir := s.start(t)
			heir.expect(t, "seats", "0")
			hubs.killAll()
			hubs.startAll()
			heir.awaitGatedWork(t, gatedDuties)
			heir.admit(t, 100, 100)

			// These closures begin while no hub can store their changes.
			hubs.killAll()
			heir.dial(t).send("admit 200")
			heir.stdout.await(t, "admitted 200")
			hubs.startAll()
			heir.awaitExpiries(t, 300)

			// The hub must have lost no removal of a duty, and no duty.
			heir.kill(t)
			last := s.start(t)
			last.awaitGatedWork(t, gatedDuties-300)
			last.admit(t, gatedDuties-300, gatedDuties)
			last.expect(t, "waiting", strconv.Itoa(gatedDuties-300))
		})
	}
}

// The test continues a frozen heir, and lets it run closures that its successor has inherited. None may count twice.
func TestInheriting_AFrozenHeirIsReplaced(t *testing.T) {
	testkit.Long(t, "it waits for leases to expire")
	t.Parallel()
	for _, mode := range sample(t, 1, []string{"all", "one"}) {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			tool, file := buildFile(t, dutiesInMode(t, mode))
			hubs := startHubProcesses(t, tool, 1)
			start := func(lease time.Duration) (*groupProcess, *runningCopy) {
				// With a short ttl, a launcher that wakes before its server might kill that for having been stopped.
				p := startGroup(t, true, []string{"DISTGEAR_HUB=" + hubs.addresses[0], fmt.Sprint("DISTGEAR_LEASE=", lease), "DISTGEAR_TTL=1h"}, file)
				return p, p.asCopy()
			}

			first, c := start(testkit.TTL)
			c.oweGatedWork(t)
			first.kill(first.pid)

			frozen, heir := start(outageLease)
			heir.awaitGatedWork(t, gatedDuties)
			heir.admit(t, 100, 100)
			frozen.signal(-frozen.pid, syscall.SIGSTOP)
			awaitStop(t, frozen.pid)

			// A standby may have forwarded its first connection to the frozen copy.
			second, successor := start(testkit.TTL)
			second.stderr.await(t, "this copy has inherited work")
			successor.lineClient = successor.dial(t)
			successor.awaitGatedWork(t, gatedDuties-100)
			successor.admit(t, 200, 300)

			heir.send("admit 400")
			frozen.signal(-frozen.pid, syscall.SIGCONT)
			frozen.expectExit(protocol.ExitFatal, "was paused for longer than its lease")
			if got := heir.answer(); got == "ok" {
				t.Error("the heir has answered after it was replaced")
			}
			successor.awaitExpiries(t, 300)
			successor.admit(t, gatedDuties-300, gatedDuties)
		})
	}
}

// dutiesInMode returns a folder with the program and a value of active, which a built file does not let its user change.
func dutiesInMode(t *testing.T, mode string) string {
	dir := filepath.Join(t.TempDir(), "duties-"+mode)
	must(t, os.CopyFS(dir, os.DirFS("testdata/copies/duties")))
	module, err := os.ReadFile("testdata/copies/go.mod")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), module, 0o600))

	// The command would refuse those entries of the program that are unsafe on purpose.
	keys := "roots: main.state\nactive: " + mode + "\naccept: unsafe-restart\ninherit:\n" +
		"  - defer expireBehindGate in main.stayGated\n" +
		"  - timer expireBehindGate in main.issueGated\n" +
		"  - timer expireBehindGate in main.issueGatedAsleep\n"
	must(t, os.WriteFile(filepath.Join(dir, "distgear.yaml"), []byte(keys), 0o600))
	return dir
}

// asCopy returns a client of a built server. It has the first line of the output, and no process.
func (p *groupProcess) asCopy() *runningCopy {
	line := p.awaitFirstLine()
	if !strings.Contains(line, "\n") {
		p.t.Fatalf("a copy did not start: %s", &p.stderr)
	}

	c := &runningCopy{stdout: outputOfCopy{text: []byte(line)}}
	c.lineClient = c.dial(p.t)
	return c
}

func (c *runningCopy) oweGatedWork(t *testing.T) {
	t.Helper()
	for i := range gatedClients {
		c.dial(t).expect(t, fmt.Sprint("staygated client", i), "ok")
	}
	c.expect(t, fmt.Sprint("gated ", gatedPairs, " 100ms"), "ok")
}

// awaitGatedWork waits until exactly so many closures have come to the gate of this copy.
func (c *runningCopy) awaitGatedWork(t *testing.T, count int) {
	t.Helper()
	c.awaitAnswer(t, "waiting", strconv.Itoa(count))
}

// admit lets count closures pass, and waits until total have changed the state, in all copies together.
func (c *runningCopy) admit(t *testing.T, count, total int) {
	t.Helper()
	c.expect(t, fmt.Sprint("admit ", count), "ok")
	c.awaitExpiries(t, total)
}

// awaitExpiries waits until so many names are gone, and each of them has been noted once.
func (c *runningCopy) awaitExpiries(t *testing.T, total int) {
	t.Helper()
	c.awaitAnswer(t, "counts", fmt.Sprint(gatedDuties-total, total))
	c.expect(t, "distinct", strconv.Itoa(total))
}

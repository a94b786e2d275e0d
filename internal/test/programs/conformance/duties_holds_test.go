//go:build linux && (amd64 || arm64)

package conformance

// This file has registrations and removals that wait for their second lock until the copy stores the first half alone.

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
)

const warningOfLongHold = "has waited over a second for a lock"

// Each case waits for up to two seconds, since that is how long a copy keeps the halves together.
func TestInheriting_LongWaitsForALock(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/duties")
	for name, test := range sampleOfMap(t, 1, map[string]func(*testing.T, copiedServer){
		"registration": aSplitRegistrationIsReportedAndGoesOn,
		"removal":      aSplitRemovalIsReportedAndNotRepeated,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

func aSplitRegistrationIsReportedAndGoesOn(t *testing.T, s copiedServer) {
	c, other := s.start(t), s.start(t)
	blocker, client := other.dial(t), c.dial(t)
	blocker.expect(t, "blockseats", "ok")

	// The other copy gets the first lock back, although the registration has not ended.
	client.send("seated a")
	c.stderr.await(t, warningOfLongHold)
	other.expect(t, "names", "[a]")

	// Once the registration has ended, it is inherited like any other.
	must(t, blocker.conn.Close())
	if got := client.answer(); got != "ok" {
		t.Fatalf("the registration has answered %q", got)
	}
	c.kill(t)
	other.awaitAnswer(t, "names", "[]")
}

func aSplitRemovalIsReportedAndNotRepeated(t *testing.T, s copiedServer) {
	c, other := s.start(t), s.start(t)
	blocker, client := other.dial(t), c.dial(t)
	client.expect(t, "stayintwo", "ok")
	blocker.expect(t, "blockseats", "ok")

	must(t, client.conn.Close())
	c.stderr.await(t, warningOfLongHold)
	other.expect(t, "notes", "[left]")

	c.kill(t)
	other.stderr.await(t, "a copy has ended in the middle of main.stayInTwo.defer-leaveTwice")
	must(t, blocker.conn.Close())
	other.expect(t, "seats", "1")
	other.expect(t, "notes", "[left]")
}

// While the hub is away nothing can be stored, so a registration that waits for it has no reason to give up.
func TestInheriting_ARegistrationOutlastsTheHub(t *testing.T) {
	testkit.Long(t, "it builds the command, to run hubs as processes")
	t.Parallel()
	hubs := startHubProcesses(t, filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear"), 1)
	config := relay.Config{Hub: hubs.addresses[0], Name: "duties", Build: "one", Durable: true, TTL: testkit.TTL, Patience: time.Hour}
	s := buildCopies(t, "testdata/copies/duties").withStateAt(config)

	// The copy has the first lock of the registration, and must ask for the second.
	c, other := s.start(t), s.start(t)
	other.expect(t, "seats", "0")
	c.expect(t, "names", "[]")

	hubs.killAll()
	client := c.dial(t)
	client.send("seated a")
	c.send("pause a 3s")
	c.stdout.await(t, "paused")
	hubs.startAll()

	if got := client.answer(); got != "ok" {
		t.Fatalf("the registration has answered %q", got)
	}
	if text := c.stderr.String(); strings.Contains(text, warningOfLongHold) || strings.Contains(text, "and then waited") {
		t.Errorf("the copy has given up: %s", text)
	}
}

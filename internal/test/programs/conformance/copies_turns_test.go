//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestActiveCopy(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/owner")
	server.options.Modes = []string{protocol.ModeVerify}
	for name, test := range map[string]func(*testing.T, copiedServer){
		"turns":    turnsStayWhole,
		"answers":  answersWaitForTheTurn,
		"queue":    acceptedValuesOutliveTheirWorker,
		"convoy":   aBlockedTurnHoldsNoAnswer,
		"overlap":  overlappingTurnsLetCommitsPass,
		"endless":  anEndlessTurnIsSplit,
		"messages": aSuccessorReadsWithoutMessages,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

func turnsStayWhole(t *testing.T, s copiedServer) {
	releases := []string{"log", "metric", "sharedcounter", "sharedlock", "channel", "sharedchannel", "go"}
	for i, release := range releases {
		c := s.start(t)
		c.expect(t, "read", fmt.Sprint(100-i, i))
		c.expect(t, "move "+release, "ok")
		c.send("die " + release)
		c.awaitExit(t, 128+9)
	}
	s.start(t).expect(t, "read", fmt.Sprint(100-len(releases), len(releases)))
}

func answersWaitForTheTurn(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "replyanddie", "EOF")
	c.awaitExit(t, 128+9)

	c = s.start(t)
	c.expect(t, "fatal", "EOF")
	c.awaitExit(t, 1)
	s.start(t).expect(t, "read", "100 0")
}

func acceptedValuesOutliveTheirWorker(t *testing.T, s copiedServer) {
	for range 3 {
		c := s.start(t)
		c.expect(t, "deposit 5", "ok")
		c.kill(t)
	}
	c := s.start(t)
	testkit.Eventually(t, "all deposits", func() bool { return c.ask("deposited") == "15" })
}

func aBlockedTurnHoldsNoAnswer(t *testing.T, s copiedServer) {
	c := s.start(t)
	for range 20 {
		c.expect(t, "convoy", "ok")
	}
	c.expect(t, "read", "80 20")

	// The turn is split as soon as it blocks, and not only after answers have waited for it.
	c.stderr.await(t, "waits for a goroutine that is blocked. Its changes are stored in two parts")
	if text := c.stderr.String(); strings.Count(text, "distgear:") != 1 {
		t.Errorf("the copy has said %q", text)
	}
}

func overlappingTurnsLetCommitsPass(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "overlap", "ok")
	c.expect(t, "answered", "ok")
	c.kill(t)
	if text := c.stderr.String(); strings.Contains(text, "have waited") {
		t.Errorf("the copy has said %q", text)
	}
	s.start(t).expect(t, "read", "100 0")
}

func anEndlessTurnIsSplit(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "endless", "ok")
	c.kill(t)
	if text := c.stderr.String(); !strings.Contains(text, "all responses have waited for main.handle.func1") {
		t.Errorf("the copy has said %q", text)
	}
	s.start(t).expect(t, "read", "99 0")
}

// The count holds the bars for a read and for a take-over: neither a lock nor an entry costs a round trip of its own.
func aSuccessorReadsWithoutMessages(t *testing.T, s copiedServer) {
	const sessions = 3000
	s.options.Modes, s.options.Env = nil, append(os.Environ(), "GOGC=off") // a collection would send some
	first := s.start(t)
	first.expect(t, fmt.Sprint("fill ", sessions), "ok")
	first.kill(t)

	c, next := s.start(t), 0
	testkit.Eventually(t, "20 reads of unread sessions without a message", func() bool {
		before := s.hub.Traffic().In.Frames
		for range 20 {
			if next++; next == sessions {
				t.Fatal("the copy has fetched the sessions one by one")
			}
			c.expect(t, fmt.Sprint("hits ", next), "1")
			c.expect(t, "read", "100 0")
		}
		return s.hub.Traffic().In.Frames == before
	})

	// A commit and the request for its confirmation leave together.
	before := s.hub.Traffic().In.Frames
	c.expect(t, "move log", "ok")
	if frames := s.hub.Traffic().In.Frames - before; frames != 2 {
		t.Errorf("a write took %d messages, want 2", frames)
	}
}

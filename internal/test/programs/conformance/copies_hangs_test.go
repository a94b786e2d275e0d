//go:build linux && (amd64 || arm64)

package conformance

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A copy waits 5 s before it speaks, and all cases spend that time together.
func TestCopies_HangsAreExplained(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/abandoned")
	server.options.Modes = []string{protocol.ModeVerify}

	others, restarted, successor := server.withNewState(t), server.withNewState(t), server.withNewState(t)
	successor.sharing.Active = protocol.ActiveOne
	waiting := map[string]*runningCopy{}

	// The receiver that holds the producers back is in a third copy.
	maker, consumer := others.start(t), others.start(t)
	maker.expect(t, "make", "ok")
	consumer.expect(t, "consume", "ok")
	waiting["beside the dead copy"] = others.start(t)
	waiting["beside the dead copy"].expect(t, "look", "ok")
	maker.kill(t)

	for name, s := range map[string]copiedServer{"after a restart of all": restarted, "after a take-over": successor} {
		first := s.start(t)
		first.expect(t, "make", "ok")
		first.kill(t)
		waiting[name] = s.start(t)
		waiting[name].expect(t, "consume", "ok")
	}

	for _, c := range waiting {
		c.expect(t, "healthy", "ok")
		c.expect(t, "hang", "ok")
	}
	hangs := []string{
		"main.publish (main.go:127) has waited 5 s to send on a channel of a copy that has ended",
		"main.move (main.go:134) has waited 5 s to send on",
		"main.count (main.go:139) has waited 5 s for the reply to a value",
		"main.awaitEnd (main.go:143) has waited 5 s at a channel",
		"main.awaitResult (main.go:149) has waited 5 s at a channel",
	}
	for name, c := range waiting {
		for _, hang := range hangs {
			c.stderr.await(t, hang)
		}
		c.expect(t, "look", "ok")
		if text := c.stderr.String(); strings.Count(text, "has waited") != len(hangs) || strings.Count(text, "inherit:") != len(hangs) {
			t.Errorf("%s, the copy says more than the %d hangs, or lacks the advice:\n%s", name, len(hangs), text)
		}
	}
	if text := consumer.stderr.String(); strings.Contains(text, "has waited") {
		t.Errorf("a copy whose worker is idle says %s", text)
	}
}

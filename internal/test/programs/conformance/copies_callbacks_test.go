//go:build linux && (amd64 || arm64)

package conformance

// This file tests what a copy inherits or reports of the callbacks, contexts and containers of frameworks, and of generators.

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const callbacksDir = "testdata/copies/callbacks"

func inBothModes(t *testing.T, test func(*testing.T, copiedServer)) {
	t.Parallel()
	for _, active := range []string{"all", "one"} {
		t.Run(active, func(t *testing.T) {
			t.Parallel()
			s := buildCopies(t, callbacksDir).withNewState(t)
			s.sharing.Active, s.options.Modes = active, []string{protocol.ModeVerify}
			test(t, s)
		})
	}
}

func TestCallbacks_ASuccessorEndsTheConnectionsOfGRPC(t *testing.T) {
	inBothModes(t, func(t *testing.T, s copiedServer) {
		first := s.start(t)
		first.expect(t, "lock", "ok")
		first.dial(t).expect(t, "lock", "ok")
		gone := first.dial(t)
		gone.expect(t, "lock", "ok")
		must(t, gone.conn.Close())
		first.awaitAnswer(t, "count", "2 held, 1 ended")
		first.expectNoWarnings(t)
		first.kill(t)

		second := s.start(t)
		second.awaitAnswer(t, "count", "0 held, 3 ended")
		if said := second.warnings(t); said != "distgear: this copy has inherited work: removals 2, timers 0, goroutines 0\n" {
			t.Errorf("the successor says:\n%s", said)
		}
	})
}

func TestCallbacks_AStoredContextLacksItsStream(t *testing.T) {
	inBothModes(t, func(t *testing.T, s copiedServer) {
		first := s.start(t)
		first.expect(t, "keep", "ok")
		first.expect(t, "kept", "true true")
		first.expectNoWarnings(t)
		first.kill(t)

		second := s.start(t)
		second.expect(t, "kept", "true false")
		second.stderr.await(t, "finds nil in the context of another copy's request")
	})
}

func TestCallbacks_OtherChangesAreReported(t *testing.T) {
	inBothModes(t, func(t *testing.T, s copiedServer) {
		c := s.start(t, "late")
		c.expect(t, "lock", "ok")
		c.expectNoWarnings(t)

		must(t, c.dial(t).conn.Close())
		c.stderr.await(t, "the stats handler main.sessions changes the state when a connection ends")
		c.expect(t, "hook", "ok")
		c.stderr.await(t, "the ConnState hook of an http.Server changes the state when a connection ends")
		c.expect(t, "set", "ok")
		c.stderr.await(t, "the State of a fiber.App changes while this copy serves")
	})
}

func TestCopies_ReportGeneratorsThatRepeat(t *testing.T) {
	inBothModes(t, func(t *testing.T, s copiedServer) {
		first := s.start(t)
		first.expect(t, "fixed", "ok")
		first.expectNoWarnings(t)
		first.kill(t)

		second := s.start(t)
		second.expect(t, "clock", "ok")
		for _, c := range []struct{ generator, line string }{{"fixed", "main.go:59"}, {"pcg", "main.go:60"}, {"chacha", "main.go:61"}} {
			if text := second.stderr.String(); strings.Contains(text, c.line) {
				t.Errorf("%s is reported before a draw:\n%s", c.generator, text)
			}
			second.expect(t, c.generator, "ok")
			second.stderr.await(t, c.line+") has seeded, and another copy had the same seed")
		}
		if text := second.stderr.String(); strings.Count(text, "the same seed") != 3 {
			t.Errorf("want three reports:\n%s", text)
		}
	})
}

func TestCopies_ReportASeedAfterTheJoin(t *testing.T) {
	inBothModes(t, func(t *testing.T, s copiedServer) {
		first := s.start(t)
		first.expect(t, "lazy", "ok")
		first.expectNoWarnings(t)
		first.kill(t)

		second := s.start(t)
		second.expect(t, "lazy", "ok")
		second.stderr.await(t, "another copy had the same seed")
	})
}

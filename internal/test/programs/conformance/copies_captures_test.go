//go:build linux && (amd64 || arm64)

package conformance

import (
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCopies_WhatAnHeirFinds(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/captures")
	server.options.Modes = []string{protocol.ModeVerify}
	for name, test := range map[string]func(*testing.T, copiedServer){
		"requests": requestsHaveEnded,
		"successor": func(t *testing.T, s copiedServer) {
			s.sharing.Active = protocol.ActiveOne
			requestsHaveEnded(t, s)
		},
		"rooms":    storedContextsGoOnInASuccessor,
		"contexts": storedContextsPassTheirCancellationOn,
		"locals":   localServicesAreReported,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

func requestsHaveEnded(t *testing.T, s copiedServer) {
	a := s.start(t, "a")
	a.expect(t, "visit", "3 []")
	a.expect(t, "err request", "<nil>")
	a.kill(t)

	b := s.start(t, "b")
	const left = "0 [/h1 ann ann true true /h2 ann ann true true /hijack ann ann true true]"
	testkit.Eventually(t, "the deferred calls", func() bool { return b.ask("look") == left })
	b.expect(t, "err request", "context canceled")
	b.stderr.await(t, "b: audited")
	b.stderr.await(t, "msg=left copy=")

	// Machinery in the state would be reported as bound to the build, or as a stored logger.
	for line := range strings.Lines(a.stderr.String() + b.stderr.String()) {
		if strings.HasPrefix(line, "distgear:") && !strings.Contains(line, "signal: killed") && !strings.Contains(line, "has inherited work") {
			t.Errorf("a copy says %s", line)
		}
	}
}

func storedContextsPassTheirCancellationOn(t *testing.T, s copiedServer) {
	a, b := s.start(t, "a"), s.start(t, "b")
	a.expect(t, "visit", "3 []")
	a.expect(t, "work first", "3 []")
	a.expect(t, "work second", "3 []")
	for _, name := range []string{"request", "first", "second"} {
		b.expect(t, "err "+name, "<nil>")
	}

	b.expect(t, "cancel first", "3 []")
	a.expect(t, "await first", "3 []")

	// The heir runs the deferred cancel.
	a.kill(t)
	testkit.Eventually(t, "the inherited cancel", func() bool { return b.ask("err second") == "context canceled" })
}

func storedContextsGoOnInASuccessor(t *testing.T, s copiedServer) {
	s.sharing.Active = protocol.ActiveOne
	a := s.start(t, "a")
	a.expect(t, "open", "0 []")
	a.kill(t)

	// A shutdown cancels the contexts below that of the signals, but only for its own copy.
	for range 2 {
		c := s.start(t, "b")
		for _, name := range []string{"room", "player", "signals"} {
			c.expect(t, "err "+name, "<nil>")
		}
		c.expect(t, "watch signals", "0 []")
		must(t, c.process.Signal(syscall.SIGTERM))
		c.stdout.await(t, "signals has ended")
		c.awaitExit(t, 0)
	}

	c := s.start(t, "c")
	c.expect(t, "await closed", "0 []")
	c.expect(t, "await brief", "0 []")
	c.expect(t, "err brief", "context deadline exceeded")
	c.expect(t, "err player", "<nil>")
	c.expect(t, "cancel room", "0 []")
	c.expect(t, "awaitchannel", "0 []")
	c.expect(t, "err player", "context canceled")
	c.kill(t)
	s.start(t, "d").expect(t, "err room", "context canceled")
	if said := a.stderr.String() + c.stderr.String(); strings.Contains(said, "means nothing to any other build") {
		t.Errorf("the state is bound to the build: %s", said)
	}
}

func localServicesAreReported(t *testing.T, s copiedServer) {
	a := s.start(t, "a")
	a.expect(t, "local", "0 []")
	a.stderr.await(t, "this copy stores a logger")
	a.stderr.await(t, "this copy stores an http.Transport")
	a.kill(t)
	s.start(t, "b").stderr.await(t, "local 1s")
}

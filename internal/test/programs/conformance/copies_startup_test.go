//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCopies_WhatEachHasForItself(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/startup").withNewState(t)
	s.options.Env = append(os.Environ(), protocol.EnvMustJoin+"=DISTGEAR_STATE") // an explicit join may still come late
	a, b := s.start(t, "a"), s.start(t, "b")
	a.expect(t, "join", "ok")
	b.expect(t, "greet", "b: hello from b")
	b.stderr.await(t, "serves a client before it has joined the others, with a state of its own: it has not reached main.ready")

	b.expect(t, "join", "ok")
	b.expect(t, "greet", "b: hello from a")
	b.stderr.await(t, "main.server.greeting starts with another value than in the first copy")
	a.expect(t, "put", "ok")
	b.expect(t, "take", "a")

	a.expect(t, "keep", "ok")
	b.expect(t, "use", "false false")
	b.stderr.await(t, "uses another copy's file or socket")
	b.stderr.await(t, "uses another copy's timer")
	a.expect(t, "use", "true true")

	a.stderr.await(t, "can serve clients by raw system calls")
	a.expect(t, "zone", "ok")
	a.stderr.await(t, "stores a netip.Addr with a zone")
	b.expect(t, "show", "fe80::1%eth0")

	a.send("twice")
	a.awaitExit(t, protocol.ExitFatal)
	a.stderr.await(t, "the root main.newServer is made a second time")
	b.send("handle")
	b.awaitExit(t, protocol.ExitFatal)
	b.stderr.await(t, "stores a unique.Handle[string], which is unique in one copy only")
}

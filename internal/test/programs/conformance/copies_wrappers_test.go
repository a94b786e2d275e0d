//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"net"
	"testing"
)

func TestCopies_ConnectionsOfLibrariesActAsClosed(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/wrappers").withNewState(t)
	a := s.start(t, "a")
	a.expect(t, "enter ann", "<nil> <nil>")
	a.expect(t, "stall ann", "stalled")
	a.kill(t)

	b := s.start(t, "b")
	b.expect(t, "socket ann", fmt.Sprintf("chat, <nil>, %v, %[1]v", net.ErrClosed))
	b.expect(t, "pipe ann", "<nil>")
	b.expect(t, "stream ann", fmt.Sprintf("%v, context canceled, false", net.ErrClosed))
	b.expect(t, "enter bob", "<nil> <nil>")
}

func TestCopies_CiphersAndParametersAreRoots(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/wrappers").withNewState(t)
	a := s.start(t, "a")
	a.expect(t, "call", "1")
	ticket := a.ask("seal ann")
	a.kill(t)

	b := s.start(t, "b")
	b.expect(t, "call", "2")
	b.expect(t, "open "+ticket, "ann <nil>")
}

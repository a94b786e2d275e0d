//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A copy exits within a section, after a deed. What the standard library does for its own ends leaves nothing of
// the section. What may tell others of the earlier changes has them stored first.
func TestCopies_WhatSplitsASection(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	server := buildCopies(t, "testdata/copies/sections")
	server.options.Lease = testkit.TTL

	for want, deeds := range map[string][]string{
		"whole": {
			"log", "once", "pool", "timer", "lookup", "range", "pipe in", "dial", "address", "record", "context", "output", "close",
			"HTTP/1: form", "HTTP/1: multipart", "HTTP/1: json", "HTTP/1: close", "HTTP/1, Expect: form", "HTTP/1, TLS, Expect: form",
			"HTTP/2, TLS: form", "HTTP/2, TLS: json", "HTTP/2, TLS: close", "HTTP/2, TLS, Expect: form",
		},
		"split": {
			"go", "group", "channel", "cancel", "pipe out", "socket", "store", "runlock", "child", "stop",
			"HTTP/1: flush", "HTTP/1: write", "HTTP/1: call", "HTTP/2, TLS: flush", "HTTP/2, TLS: write", "HTTP/2, TLS: call",
		},
	} {
		for _, deed := range sample(t, 5, deeds) {
			t.Run(deed, func(t *testing.T) {
				s := server.withNewState(t)
				s.spawn(t, deed).awaitExit(t, 7)

				auditor := s.spawn(t, "audit")
				auditor.awaitExit(t, 0)
				if got := strings.TrimSpace(auditor.stdout.String()); got != want {
					t.Errorf("the section is %s, want %s", got, want)
				}
			})
		}
	}
}

// A client that sees its connection end may rely on what the server has done before, such as its removal from a room.
func TestCopies_StoreChangesBeforeClosingAConnection(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	server := buildCopies(t, "testdata/copies/sections")
	server.options.Lease = testkit.TTL

	s := server.withNewState(t)
	s.spawn(t, "hang up").stderr.await(t, "killed")

	auditor := s.spawn(t, "audit")
	auditor.awaitExit(t, 0)
	if strings.TrimSpace(auditor.stdout.String()) != "split" { // its word for a stored debit
		t.Error("the change before the close is lost")
	}
}

func TestCopies_MessagesStayOutOfFiles(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	server, path := buildCopies(t, "testdata/copies/sections"), filepath.Join(t.TempDir(), "result")
	server.options.Lease = testkit.TTL

	c := server.withNewState(t).spawn(t, "unlocked", path)
	c.awaitExit(t, protocol.ExitFatal)
	c.stderr.await(t, "holds no lock")
	if file, err := os.ReadFile(path); err != nil || len(file) > 0 {
		t.Errorf("the file holds %q, %v; want nothing", file, err)
	}
}

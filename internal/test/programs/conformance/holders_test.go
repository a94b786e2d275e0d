//go:build linux && (amd64 || arm64)

package conformance

import (
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// repeatHolders calls body with runs of a case of the probe holders.
func repeatHolders(t *testing.T, name string, body func(*run)) {
	repeat(t, filepath.Join(build(t, woven, probes, "holders"), "holders"), 1, func(r *run) {
		r.spreadAll()
		r.Modes, r.Args = nil, []string{name}
		body(r)
	})
}

// No member gets a result of another, although all hold the channel, with or without a buffer.
func TestHolders_AResultReachesHomeAlone(t *testing.T) {
	const oneResult, allResults = 64 << 10, 3 << 20

	repeatHolders(t, "results", func(r *run) {
		r.Processes = 4
		r.wrap = func(conn net.Conn) net.Conn { return countingConn{conn, new(atomic.Int64)} }
		succeed(r)
		r.wantStdout("1572864\n1572864\n")

		for number, l := range r.links.Range {
			sent, isHome := l.(link).conn.(countingConn).written.Load(), number == int(protocol.Home)
			t.Logf("process %d: %d bytes", number, sent)
			if isHome && sent < allResults || !isHome && sent >= oneResult {
				r.fatalf("the hub has sent %d bytes to process %d", sent, number)
			}
		}
	})
}

// The probe ends only when it has seen that. It would hang if a survey kept other processes waiting.
func TestHolders_ALockIsHandedOverDuringASurvey(t *testing.T) {
	repeatHolders(t, "survey", func(r *run) {
		r.Processes, r.Env = 2, []string{"GOMAXPROCS=2", "GOGC=100"}
		succeed(r)
	})
}

//go:build linux

package conformance

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestActivity_CountsAMovedGoroutineOnce(t *testing.T) {
	t.Parallel()
	r := newWatchedRun(t, filepath.Join(build(t, woven, "testdata", "rounds"), "rounds"), 3)
	r.Stdin, r.Modes = strings.NewReader("\n\n"), append(r.Modes, protocol.ModeMoves)
	r.execute()
	r.wantExit(0)

	worker := statementNamed(r.host.Activity(), "main.worker")
	var inShares uint64
	for _, share := range worker.Ran {
		inShares += share.Goroutines
	}
	if worker.Goroutines != 12 || inShares <= 12 {
		r.fatalf("want 12 goroutines, of which some ran in several processes: %+v", worker)
	}
}

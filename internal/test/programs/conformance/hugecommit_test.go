//go:build linux && (amd64 || arm64)

package conformance

import (
	"flag"
	"path/filepath"
	"strconv"
	"testing"
)

var commitSize = flag.Int("commit", 64, "MiB of the array in TestHugeCommit, which needs five times that in memory")

// make soak runs this beyond the 2 GiB that a message may have. The sample is long enough for read-ahead with
// several requests at once.
func TestHugeCommit(t *testing.T) {
	t.Parallel()
	repeat(t, filepath.Join(build(t, woven, probes, "hugecommit"), "hugecommit"), 1, func(r *run) {
		r.spreadAll()
		r.Processes, r.Modes, r.Args = 2, nil, []string{strconv.Itoa(*commitSize)}
		succeed(r)
	})
}

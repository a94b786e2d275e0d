//go:build linux && simd

package conformance

import (
	"path/filepath"
	"testing"
)

// The experiment compiles the standard library anew, so only `make corpus` has this test.
func TestVectorStores(t *testing.T) {
	t.Setenv("GOEXPERIMENT", "simd")
	repeat(t, filepath.Join(build(t, woven, probes, "simd"), "simd"), 1, func(r *run) {
		r.spreadAll()
		r.execute()
		r.wantExit(0)
		r.wantStdout("a vector store leaves 0 bytes unfilled\n")
		r.wantStderr(ranElsewhere)
	})
}

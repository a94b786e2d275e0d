//go:build linux

package conformance

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

var simd = flag.Bool("simd", false, "run TestVectorStores")

func TestVectorStores(t *testing.T) {
	if !*simd {
		t.Skip("the experiment compiles the standard library again; run it with:", testkit.Command(t), "-simd")
	}
	t.Setenv("GOEXPERIMENT", "simd")
	repeat(t, filepath.Join(build(t, woven, probes, "simd"), "simd"), 1, func(r *run) {
		r.spreadAll()
		r.execute()
		r.wantExit(0)
		r.wantStdout("a vector store leaves 0 bytes unfilled\n")
		r.wantStderr(ranElsewhere)
	})
}

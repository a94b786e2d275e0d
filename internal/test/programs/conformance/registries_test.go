//go:build linux && (amd64 || arm64)

package conformance

import (
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A goroutine of a member may be the first to use a registry, and then loads the machine's table for all processes.
// In the corpus, main does that.
func TestRegistries_FirstUseInAMember(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	const name = "registered"
	p := loadProgram(t, name)
	p.args = []string{"unloaded"}

	repeat(t, filepath.Join(build(t, woven, corpus, name), name), 1, func(r *run) {
		p.prepare(r)
		r.spreadAll()
		r.execute()
		p.check(r)
	})
}

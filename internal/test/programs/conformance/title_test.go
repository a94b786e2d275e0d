//go:build linux && amd64

package conformance

import "testing"

func TestTitle_IsSetThroughTheProgramsName(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "title"), 1, func(r *run) {
		r.execute()
		r.wantExit(0)
		r.wantStdout("busy\n")
	})
}

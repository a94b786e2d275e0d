//go:build linux

package conformance

import (
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
)

func TestCommon_ReadersSurvive(t *testing.T) {
	t.Parallel()
	r := newApartRun(t, buildProbe(t, woven, "commands"), "killed")
	r.Common, r.Survive = []string{"."}, launch.SurviveAlways
	sum := writeData(t, r.homeDir, 1)
	r.execute()
	r.wantExit(0)
	r.wantStdout("half\n" + sum)
	r.wantDataSent(false)
}

//go:build linux

package conformance

import (
	"math"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestProgress_CountsEachTaskOnce(t *testing.T) {
	t.Parallel()
	for _, shape := range []string{"closed", "select", "countdown", "semaphore"} {
		newRun := func(t *testing.T, mode string) *run {
			r := followPool(t, shape, "100 done")
			r.Modes = append(r.Modes, mode)
			return r
		}

		t.Run(shape+"/moving", func(t *testing.T) {
			t.Parallel()
			r := newRun(t, protocol.ModeMoves)
			r.execute()
			r.wantExit(0)
		})
		t.Run(shape+"/losing", func(t *testing.T) {
			t.Parallel()
			length := newRun(t, protocol.ModeSurviveAlways).executeUpTo(2, math.MaxInt64)
			r := newRun(t, protocol.ModeSurviveAlways)
			r.executeUpTo(2, 1+r.random.Int64N(length))
			r.wantExit(0)
		})
	}
}

package membership

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
)

// A second node in a process read a load of 0: both looked at what had happened since
// the last look of either.
func TestMeter_SeveralInAProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		times := func(bool) ([]cpu.TimesStat, error) { // two processors, a quarter busy
			s := time.Since(begin).Seconds()
			return []cpu.TimesStat{{User: 0.3 * s, System: 0.2 * s, Idle: 1.4 * s, Iowait: 0.1 * s, Guest: 0.3 * s}}, nil
		}

		a, b := &Meter{times: times}, &Meter{times: times}
		for _, wait := range []time.Duration{0, firstMeterInterval, meterInterval, meterInterval} {
			time.Sleep(wait)
			for name, m := range map[string]*Meter{"a": a, "b": b} {
				want := 0.25
				if wait == 0 {
					want = 0
				}
				if got := m.Read().CPU; math.Abs(got-want) > 1e-9 {
					t.Errorf("%v after its last look, %s reads %v, want %v", wait, name, got, want)
				}
			}
		}
	})
}

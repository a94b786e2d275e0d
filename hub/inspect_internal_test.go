package hub

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEndInspection_RestsInProportionButNotPastTheNextDeadline(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{
		time.Millisecond: 9 * time.Millisecond,
		time.Minute:      inspectTimeout / 2, // the process has stood still
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &instance{inspecting: make(chan struct{}, 1)}
			h.inspecting <- struct{}{}
			began := time.Now()
			h.endInspection(took)

			h.inspecting <- struct{}{}
			if rest := time.Since(began); rest != want {
				t.Errorf("after a query of %v the next has waited %v, want %v", took, rest, want)
			}
		})
	}
}

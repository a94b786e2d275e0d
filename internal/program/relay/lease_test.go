package relay

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger"
)

func TestLeaseClock(t *testing.T) {
	const booted, wall, ms = 1000 * time.Second, 5000 * time.Hour, time.Millisecond
	start := time.Now()
	at := func(now, slept time.Duration) moment {
		return moment{int64(booted + now), start.Add(now), int64(wall + now + slept)}
	}

	clock := leaseClock{tolerance: 250 * ms, steady: at(0, 0)}
	for _, step := range []struct {
		name              string
		now, slept, asked time.Duration
		holds, outdated   bool
	}{
		{"the first", 10 * ms, 0, 0, true, false},
		{"the same, later", 6999 * ms, 0, 0, true, false},
		{"at its end", 7000 * ms, 0, 0, false, false},
		{"a gap within the margin", 7100 * ms, 200 * ms, 6000 * ms, true, false},
		{"gaps add up", 7200 * ms, 400 * ms, 6000 * ms, false, true},
		{"a late answer from before the gap", 7300 * ms, 400 * ms, 7150 * ms, false, true},
		{"renewed", 7400 * ms, 400 * ms, 7300 * ms, true, false},
		{"the clock is set back", 7500 * ms, -time.Hour, 7300 * ms, false, true},
		{"renewed again", 7600 * ms, -time.Hour, 7500 * ms, true, false},
	} {
		end := at(step.asked+7000*ms, step.slept)
		m, outdated := clock.convert(ledger.Lease{Asked: start.Add(step.asked), Ends: end.time}, at(step.now, step.slept))
		if !step.holds {
			end = moment{monotonic: 1}
		}
		if int64(m.Count) != end.monotonic || int64(m.Key.Object) != end.wall || outdated != step.outdated {
			t.Errorf("%s: until %d and %d, outdated: %v", step.name, m.Count, m.Key.Object, outdated)
		}
	}

	if m, _ := clock.convert(ledger.Lease{}, at(7700*ms, -time.Hour)); m.Count != 1 {
		t.Errorf("a lost session has a lease until %d", m.Count)
	}
}

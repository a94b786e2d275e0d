package scrape

import (
	"context"

	"github.com/distgear/distgear/internal/ledger"
)

// addStateHealth adds what the copies of states have reported.
func (s *Scrape) addStateHealth(ctx context.Context, inspect Inspector) {
	answer, err := inspect(ctx, ledger.Query{What: ledger.StateHealth})
	if err != nil || answer.States == nil {
		return
	}

	for _, f := range answer.States.States {
		add := func(name, help string, value float64, labels ...string) {
			s.add(name, help, value, append([]string{"state", f.Name}, labels...)...)
		}

		add("distgear_state_recent_crashes", "Copies that have crashed in the last 15 minutes.", float64(f.Crashes))
		add("distgear_state_repeated_crashes", "Of the recent crashes, those of copies that had started after another crash.", float64(f.RepeatedCrashes))

		// A hub that has taken over may remember the copies of a dropped state, whose absence is no outage. But
		// a state without roots also ends with its last copy, and a crash of that one is an outage.
		if !f.Exists && f.Crashes == 0 {
			continue
		}

		add("distgear_state_size_bytes", "Size of the state in the hub's memory and file together.", float64(f.Size))
		add("distgear_state_serving_copies", "Copies that serve, also those that drain.", float64(f.Serving))
		if f.WantsStandby {
			add("distgear_state_standbys", "Copies that could take over from the active one.", float64(f.Standbys))
		}
		if f.Confirm > 0 {
			add("distgear_state_confirmation_seconds", "Time for which the commits of the slowest copy wait for the hub.", f.Confirm.Seconds())
		}
		for _, l := range f.Locks {
			add("distgear_state_lock_wait_seconds", "Longest present wait for a lock that is held long.", l.Wait.Seconds(), "lock", l.Name)
			add("distgear_state_lock_waiters", "Goroutines that wait for a lock that is held long.", float64(l.Waiting), "lock", l.Name)
		}
	}
}

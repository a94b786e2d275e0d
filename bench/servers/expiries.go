package main

import (
	"fmt"
	"time"
)

// An expiry is something that the server must remove by a timer.
type expiry struct {
	what     string
	lifetime time.Duration
	exists   func() (bool, error)

	// The timer has started no sooner than since, and should have started by until.
	since, until time.Time
}

// awaitExpiry returns an error if the thing is gone too early, or outlasts its time by the trial's patience.
// No timer promises to be punctual, so a smaller delay is no fault.
func (t *trial) awaitExpiry(e expiry) error {
	var failure error
	missed := eventually(max(0, time.Until(e.until.Add(e.lifetime)))+t.patience, func() error {
		exists, err := e.exists()
		if failure = err; err == nil && exists {
			return fmt.Errorf("%s does not expire, though its lifetime is %v", e.what, e.lifetime)
		}
		return nil
	})
	if missed != nil {
		return missed
	}

	if age := time.Since(e.since); failure == nil && age < e.lifetime {
		return fmt.Errorf("%s is gone after at most %v, though its lifetime is %v", e.what, age.Round(time.Millisecond), e.lifetime)
	}
	return failure
}

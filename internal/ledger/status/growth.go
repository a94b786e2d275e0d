package status

// This file keeps the sizes of states over the last days, to find those that only grow.

import (
	"slices"
	"time"
)

// A state only grows if its smallest size has risen from each of growthDays days to the next, and from the last until
// now. The smallest size ignores daily peaks and garbage. The alert DistGearStateOnlyGrows has the same numbers.
const (
	growthDays      = 4
	leastRiseFactor = 1.01
	leastRiseBytes  = 1 << 20
)

// SizeHistory is what a hub remembers of the sizes of states. The zero value is empty. It is not safe for concurrent use.
type SizeHistory struct {
	states    map[string]*sizes
	sampledAt time.Time
}

type sizes struct {
	floors    []int64   // the smallest size of each hour, the oldest first
	hourBegan time.Time // of the last of those
	latest    int64
}

// IsDue reports whether it is time for another sample.
func (h *SizeHistory) IsDue(now time.Time) bool { return now.Sub(h.sampledAt) >= time.Minute }

// Add records the sizes of all states, in bytes, and forgets the other states.
func (h *SizeHistory) Add(now time.Time, bytes map[string]int64) {
	states := make(map[string]*sizes, len(bytes))
	for name, size := range bytes {
		s := h.states[name]
		if s == nil {
			s = new(sizes)
		}

		if now.Sub(s.hourBegan) >= time.Hour {
			s.floors, s.hourBegan = append(s.floors, size), now
			s.floors = s.floors[max(len(s.floors)-growthDays*24, 0):]
		}
		last := &s.floors[len(s.floors)-1]
		*last, s.latest = min(*last, size), size
		states[name] = s
	}
	h.states, h.sampledAt = states, now
}

// GrownFrom returns the earliest size of a state that only grows, and 0 for any other.
func (h *SizeHistory) GrownFrom(state string) int64 {
	s := h.states[state]
	if s == nil || len(s.floors) <= (growthDays-1)*24 {
		return 0
	}

	later := s.latest
	for end := len(s.floors); end > 0; end -= 24 {
		floor := slices.Min(s.floors[max(end-24, 0):end])
		if float64(later) <= float64(floor)*leastRiseFactor+leastRiseBytes {
			return 0
		}
		later = floor
	}
	return max(later, 1)
}

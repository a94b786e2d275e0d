package membership

import (
	"sync/atomic"
	"time"
)

// clock estimates the hub's time from the answers to beats, as NTP does (RFC
// 5905, section 8 and the clock filter of section 10): of the last samples the
// one with the shortest round trip counts. It rests on this process's
// monotonic clock, so setting the local time of day does not move it.
type clock struct {
	start  time.Time
	offset atomic.Int64 // the hub's time at start, in ns since 1970

	// These fields belong to the goroutine that calls addSample.
	term  uint64
	ring  [8]sample
	count int
}

// sample is one measurement of the offset, with its round trip, in ns.
type sample struct{ offset, roundTrip int64 }

func newClock(start time.Time) *clock {
	c := &clock{start: start}
	c.offset.Store(start.UnixNano())
	return c
}

// addSample updates the estimate from the stamp of an answer and the local times of its round trip.
func (c *clock) addSample(st Stamp, sent, received time.Time) {
	if st.Time == 0 {
		return
	}
	if st.Term != c.term { // another hub, with a clock of its own
		c.term, c.count = st.Term, 0
	}

	t0, t3 := int64(sent.Sub(c.start)), int64(received.Sub(c.start))
	s := sample{
		offset:    (st.Time - st.Held - t0 + st.Time - t3) / 2,
		roundTrip: max(t3-t0-st.Held, 0),
	}
	c.ring[c.count%len(c.ring)] = s
	c.count++

	best := s
	for _, o := range c.ring[:min(c.count, len(c.ring))] {
		if o.roundTrip < best.roundTrip {
			best = o
		}
	}
	c.offset.Store(best.offset)
}

// at returns the hub's time at a local time.
func (c *clock) at(now time.Time) time.Time {
	return time.Unix(0, c.offset.Load()+int64(now.Sub(c.start)))
}

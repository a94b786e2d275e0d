package observe

import (
	"slices"
	"sync/atomic"
	"time"
)

// bounds are the upper bounds of all buckets but the last. Hubs report their buckets by position.
var bounds = [...]time.Duration{
	10 * time.Microsecond, 100 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond,
	25 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 10 * time.Second, time.Minute, 10 * time.Minute, time.Hour,
}

// Durations is the state of a Histogram.
type Durations struct {
	Counts  [len(bounds) + 1]uint64 `json:"counts"`
	Seconds float64                 `json:"seconds"` // the sum
}

// Cumulative returns how many durations are at most each bound in seconds, and how many there are.
func (d *Durations) Cumulative() (buckets map[float64]uint64, count uint64) {
	buckets = make(map[float64]uint64, len(bounds))
	for i, bound := range bounds {
		count += d.Counts[i]
		buckets[bound.Seconds()] = count
	}
	return buckets, count + d.Counts[len(bounds)]
}

// A Histogram counts durations. The zero value is empty. It is safe for concurrent use.
type Histogram struct {
	counts [len(bounds) + 1]atomic.Uint64

	// The sum has two parts: in ns it would overflow after 200 000 runs of a day.
	millis, nanos atomic.Uint64
}

// Add counts a duration weight times.
func (h *Histogram) Add(d time.Duration, weight uint64) {
	d = max(d, 0)
	i, _ := slices.BinarySearch(bounds[:], d)
	h.counts[i].Add(weight)
	h.millis.Add(uint64(d/time.Millisecond) * weight)
	h.nanos.Add(uint64(d%time.Millisecond) * weight)
}

// Read returns the state of the histogram.
func (h *Histogram) Read() Durations {
	d := Durations{Seconds: float64(h.millis.Load())/1e3 + float64(h.nanos.Load())/1e9}
	for i := range h.counts {
		d.Counts[i] = h.counts[i].Load()
	}
	return d
}

const (
	// alwaysTimed is how many occurrences after each scrape are all timed.
	alwaysTimed = 1024

	// sampleInterval is how many of the later occurrences share one measurement. It is a prime, so
	// that it rarely falls into step with a pattern in the work.
	sampleInterval = 31
)

// A Sampler counts occurrences exactly, and chooses those that are timed: reading the clock takes
// as long as acquiring a cached lock.
type Sampler struct{ count, lastRead atomic.Uint64 }

// Count counts an occurrence, and returns the weight of its duration. Zero means not to time it.
func (s *Sampler) Count() (weight uint64) {
	switch n := s.count.Add(1); {
	case n <= s.lastRead.Load()+alwaysTimed:
		return 1
	case n%sampleInterval == 0:
		return sampleInterval
	}
	return 0
}

// Read returns the count. The next alwaysTimed occurrences are timed.
func (s *Sampler) Read() uint64 {
	n := s.count.Load()
	s.lastRead.Store(n)
	return n
}
